package jingle

import (
	"testing"

	"muster/internal/model/signaling"
	"muster/router/stanza"
)

const (
	video   = "<description xmlns='urn:xmpp:jingle:apps:rtp:1' media='video'/>"
	propose = "<propose xmlns='urn:xmpp:jingle-message:0' id='s'>" + video + "</propose>"
)

func iq(action, inner string) string {
	return "<iq type='set' id='1'><jingle xmlns='urn:xmpp:jingle:1' sid='s' action='" + action + "'>" + inner + "</jingle></iq>"
}

var signals = []struct {
	xml  string
	want Signal
}{
	{"<message><finish xmlns='urn:xmpp:jingle-message:0' id='t'/>" + propose + "</message>", Signal{signaling.Propose, "s", signaling.Video, ""}},
	{"<message type='error'>" + propose + "</message>", Signal{}},
	{iq("session-initiate", "<content name='screenshot'><description xmlns='urn:xmpp:jingle:apps:file-transfer:5'/></content>"), Signal{}},
	{iq("content-add", "<content name='screen'>"+video+"</content>"), Signal{signaling.Update, "s", signaling.Screen, ""}},
	{iq("content-modify", "<content name='screen' senders='none'/>"), Signal{signaling.Update, "s", 0, ""}},
	{iq("session-initiate", "<content name='1' senders='none'>"+video+"</content>"), Signal{signaling.Initiate, "s", signaling.Audio, ""}},
	{iq("content-modify", "<content name='1' senders='both'>"+video+"</content>"), Signal{signaling.Update, "s", signaling.Video, ""}},
	{iq("session-info", "<active xmlns='urn:xmpp:jingle:apps:rtp:info:1'/>"), Signal{}},
	{iq("session-terminate", "<reason><ethical-wall/><busy/></reason>"), Signal{signaling.End, "s", 0, "busy"}},
}

func TestRead(t *testing.T) {
	for _, c := range signals {
		p, err := stanza.ParsePacket([]byte(c.xml))
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := Read(p); got != c.want {
			t.Errorf("%s: %+v, want %+v", c.xml, got, c.want)
		}
	}
}

func TestChatAllocatesNothing(t *testing.T) {
	p, _ := stanza.ParsePacket([]byte("<message type='chat'><body>hello</body></message>"))
	if n := testing.AllocsPerRun(100, func() { Read(p) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func FuzzRead(f *testing.F) {
	for _, c := range signals {
		f.Add([]byte(c.xml))
	}
	f.Fuzz(func(t *testing.T, xml []byte) {
		p, err := stanza.ParsePacket(xml)
		if err != nil {
			return
		}
		s, _ := Read(p)
		if hangup, _ := Read(Terminate(p.To, p.From, s.ID, "gone")); hangup.ID != s.ID || s.Action >= signaling.Abort {
			t.Errorf("%+v is ended by %+v", s, hangup)
		}
	})
}

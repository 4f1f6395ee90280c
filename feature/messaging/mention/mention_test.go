package mention

import (
	"testing"

	"muster/internal/jid"
	"muster/router/stanza"
)

const everybody = "<mention xmlns='urn:xmpp:mentions:0' mentions='urn:xmpp:mentions:0#channel'/>"

var ann = User{JID: jid.MustParse("alee@example.com"), OccupantID: "o1", Names: []string{"", "Ann Lee", "李安"}}

func groupchat(t *testing.T, inner string) *stanza.Packet {
	p, err := stanza.ParsePacket([]byte("<message type='groupchat' from='r@conference.example.com/Ben'>" + inner + "</message>"))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestIn(t *testing.T) {
	for inner, want := range map[string]bool{
		"<body>ann lee: lunch?</body>":                 true,
		"<body>@Ann, lunch?</body>":                    true,
		"<body>meet @ 5</body>":                        false,
		"<body>@alee</body>":                           true,
		"<body>请李安看看</body>":                           true,
		"<body>Ann, @Anna, x@ann.example, @all</body>": false,
		"<body>&gt; @Ann Lee\nyes</body>":              false,
		"<body>@Ann</body><reference xmlns='urn:xmpp:reference:0' type='mention' uri='xmpp:aroy@example.com'/>":  false,
		"<reference xmlns='urn:xmpp:reference:0' type='mention' uri='xmpp:r@conference.example.com/Ann%20Lee'/>": true,
		"<reference xmlns='urn:xmpp:reference:0' type='mention' uri='xmpp:r@conference.example.com'/>":           false,
		"<mention xmlns='urn:xmpp:mentions:0' occupantid='o1'/>":                                                 true,
		"<body>Ann Lee</body><mention xmlns='urn:xmpp:mentions:0' jid='alee@example.com'><noping/></mention>":    false,
	} {
		if got := ann.In(Parse(groupchat(t, inner), nil)); got != want {
			t.Errorf("%s: %v", inner, got)
		}
		if (User{}).In(Parse(groupchat(t, inner), nil)) {
			t.Errorf("%s mentions the zero user", inner)
		}
	}
}

func TestEnforce(t *testing.T) {
	present := ann
	present.Present = true
	for inner, want := range map[string][2]bool{ // absent, present
		everybody:                  {true, true},
		"<body>@All: lunch</body>": {true, true},
		"<body>@all-hands https://x.test/@all</body>":                            {false, false},
		"<body>lunch @here</body>":                                               {false, true},
		"<body>`@all` x@all.example @allison\n&gt; @all\n```\n@here\n```</body>": {false, false},
	} {
		p := groupchat(t, inner)
		if got := [2]bool{ann.In(Parse(Enforce(p, true), nil)), present.In(Parse(Enforce(p, true), nil))}; got != want {
			t.Errorf("%s: %v", inner, got)
		}
		if present.In(Parse(Enforce(p, false), nil)) {
			t.Errorf("%s mentions without permission", inner)
		}
	}
}

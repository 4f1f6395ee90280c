package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
	"muster/internal/network/xmppclient"
	"muster/internal/testutil/slow"
)

// TestCompany runs on real time, because its nodes are processes and one is killed.
func TestCompany(t *testing.T) {
	slow.Test(t)
	p := Plan{Dir: folder(t), Domain: "demo.test", Nodes: 3, People: true, Ports: freePorts(t)}
	interruptSetup(t, p)

	out, end := begin(t, p)
	out.await(t, "kill -9 $(cat ")
	c, err := Load(p.Dir)
	if err != nil || c.Unfinished {
		t.Fatalf("after the setup: %v, %+v", err, c)
	}

	eventually(t, "the checklist", c.checkInstalled)
	eventually(t, "the test alarm", func(context.Context) error {
		if text, _ := os.ReadFile(c.alarmLog()); !strings.Contains(string(text), "test alarm") {
			return fmt.Errorf("the log has %q", text)
		}
		return nil
	})
	for local, state := range map[string]string{"olga": inMeeting, "carol": onPhone} {
		eventually(t, "the presence of "+local, func(ctx context.Context) error {
			var got json.RawMessage
			err := c.Nodes[0].Admin.Operate(ctx, "presence.list", map[string][]string{"users": {local + "@demo.test"}}, &got)
			if err == nil && !strings.Contains(string(got), state) {
				err = fmt.Errorf("it is %s", got)
			}
			return err
		})
	}

	var account adminapi.User
	if err := c.Nodes[0].Admin.Call(t.Context(), http.MethodGet, "/users/alice@demo.test", nil, &account); err != nil {
		t.Fatal(err)
	}
	if len(account.Sessions) > 0 || len(account.Access.Logins) > 0 {
		t.Errorf("the demo has logged in as the visitor: %+v, %+v", account.Sessions, account.Access)
	}

	v := visit{t, c}
	v.checkHistory()
	v.checkSignals()
	v.checkCall()
	v.checkInvitation()
	v.checkFailover(out)
	if err := end(); err != nil {
		t.Errorf("the end: %v\n%s", err, out)
	}
}

// interruptSetup leaves a cluster whose history breaks off between a message and the reply to it.
func interruptSetup(t *testing.T, p Plan) {
	whole := history
	defer func() { history = whole }()
	history = whole[:slices.IndexFunc(whole, func(l line) bool { return l.replyTo > 0 && l.to == "release" })]

	out, end := begin(t, p)
	out.await(t, "What to do next")
	if err := end(); err != nil {
		t.Fatalf("the first end: %v\n%s", err, out)
	}

	c, err := Load(p.Dir)
	if err != nil {
		t.Fatal(err)
	}
	c.Unfinished = true
	if err := c.save(); err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, what string, check func(context.Context) error) {
	t.Helper()
	if err := retry(t.Context(), check); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// visit acts as the visitor, on the first node.
type visit struct {
	t *testing.T
	c *Cluster
}

// do repeats an action, each time in a new session, until it succeeds.
func (v visit) do(what string, action func(context.Context, *session) error) {
	v.t.Helper()
	eventually(v.t, what, func(ctx context.Context) error {
		s, err := v.c.login(ctx, visitor, 0)
		if err != nil {
			return err
		}
		defer s.logout(ctx)
		return action(ctx, s)
	})
}

// address returns the JID of a room or user, the type of messages to it, and the visitor's archive of them.
func (v visit) address(local string) (jid, kind, archive string) {
	if _, ok := colleagueNamed(local); ok || local == visitor.local() {
		return local + "@" + v.c.Domain, "chat", visitor.jid(v.c.Domain)
	}
	jid = room{local: local}.jid(v.c.Domain)
	return jid, "groupchat", jid
}

func (v visit) write(to, text string) {
	v.t.Helper()
	jid, kind, _ := v.address(to)
	v.do("writing "+text, func(ctx context.Context, s *session) error {
		if kind == "groupchat" {
			if err := s.join(ctx, jid, visitor.name); err != nil {
				return err
			}
		}
		_, err := s.post(ctx, textMessage(text, kind, jid, text))
		return err
	})
}

// read returns the texts in an archive, once one of them contains last.
func (v visit) read(local, last string) (texts []message) {
	v.t.Helper()
	_, _, archive := v.address(local)
	v.do("reading "+last, func(ctx context.Context, s *session) error {
		all, err := s.archive(ctx, archive)
		texts = slices.DeleteFunc(all, func(m message) bool { return m.Body == "" })
		if err == nil && !slices.ContainsFunc(texts, func(m message) bool { return strings.Contains(m.Body, last) }) {
			err = fmt.Errorf("the archive has %q", transcript(texts))
		}
		return err
	})
	return texts
}

// transcript returns "author: text" for each message.
func transcript(all []message) (lines []string) {
	for _, m := range all {
		author := localOf(m.From)
		if m.Type == "groupchat" {
			author = person{name: resourceOf(m.From)}.local()
		}
		text := m.ownWords()
		if shared := m.Children.Find("urn:xmpp:sfs:0", "file-sharing"); shared.Exists() {
			text = shared.Children[0].Children[0].Text
		}
		lines = append(lines, author+": "+text)
	}
	return lines
}

// checkHistory requires each line once, in order and by its author, and so nothing by the visitor.
func (v visit) checkHistory() {
	for _, to := range []string{"alice", "canteen", "helpdesk", newsRoom, "release"} {
		var want []string
		var last string
		for _, l := range history {
			if l.to != to {
				continue
			}
			last = l.text
			if l.file != "" {
				last = l.file
			}
			want = append(want, l.from+": "+last)
		}

		got := v.read(to, last)
		if !slices.Equal(transcript(got), want) {
			v.t.Fatalf("the history of %s is\n%s", to, strings.Join(transcript(got), "\n"))
		}
		if to != "release" {
			continue
		}

		if id := got[2].Children.Find(nsReply, "reply").Attr("id"); id == "" || id != got[0].archiveID {
			v.t.Errorf("the reply refers to %q, not to %q", id, got[0].archiveID)
		}
		if uri := got[len(got)-1].Children.Find("urn:xmpp:reference:0", "reference").Attr("uri"); uri != "xmpp:alice@demo.test" {
			v.t.Errorf("the mention refers to %q", uri)
		}
	}
}

// checkSignals requires a receipt, a read marker and a typing notification before an answer.
func (v visit) checkSignals() {
	attempt := 0
	v.do("a conversation", func(ctx context.Context, s *session) error {
		attempt++
		id, hugo := fmt.Sprint("hello-", attempt), "hugo@"+v.c.Domain
		for _, out := range []xmppclient.Stanza{{Kind: "presence"}, textMessage(id, "chat", hugo, "Hello")} {
			if err := s.client.Send(ctx, out); err != nil {
				return err
			}
		}

		var got []string
		_, err := s.await(ctx, time.Minute, func(in xmppclient.Stanza) bool {
			if in.Kind != "message" || localOf(in.From) != "hugo" {
				return false
			}
			for _, e := range in.Children {
				if e.XMLName.Local == "composing" || e.Attr("id") == id {
					got = append(got, e.XMLName.Local)
				}
			}
			return strings.HasPrefix(in.ID, "answer-")
		})
		if err == nil && !slices.Equal(got, []string{"received", "displayed", "composing"}) {
			err = fmt.Errorf("before the answer came %v", got)
		}
		return err
	})
}

// checkCall requires that a colleague rejects a call, and says why.
func (v visit) checkCall() {
	attempt := 0
	v.do("a call", func(ctx context.Context, s *session) error {
		attempt++
		id := fmt.Sprint("call-", attempt)
		propose := markup("<propose xmlns='%s' id='%s'/>", nsCalls, id)
		for _, out := range []xmppclient.Stanza{{Kind: "presence"}, {Kind: "message", ID: id, Type: "chat", To: "liam@" + v.c.Domain, Extra: propose}} {
			if err := s.client.Send(ctx, out); err != nil {
				return err
			}
		}

		_, err := s.await(ctx, time.Minute, func(in xmppclient.Stanza) bool { return in.Children.Find(nsCalls, "reject").Attr("id") == id })
		return err
	})
	v.read("alice", declinedCall)
}

// checkInvitation requires an answer in a room of the visitor's own.
func (v visit) checkInvitation() {
	jid, _, _ := v.address("launch")
	v.do("an invitation", func(ctx context.Context, s *session) error {
		create := roomsapi.RoomNew{Room: jid, Owner: s.user}
		if err := v.c.Nodes[0].Admin.Operate(ctx, "room.create", create, nil); err != nil && !fault.Is(err, fault.Conflict) {
			return err
		}

		out := textMessage("invitation", "chat", "maya@"+v.c.Domain, "Join us")
		out.Extra += markup("<x xmlns='%s' jid='%s'/>", nsDirectInvite, jid)
		_, err := s.post(ctx, out)
		return err
	})

	v.write("launch", "How are you?")
	v.checkAnswers("maya", v.read("launch", "Very well"), "Very well")
}

// checkFailover writes to colleagues of the last node just before and after the printed command kills it. A colleague
// answers in order, so a repeated answer would precede the last one.
func (v visit) checkFailover(out *output) {
	_, kill, _ := strings.Cut(out.String(), "kill -9 ")
	kill, _, _ = strings.Cut(kill, "\n")
	before := len(v.read("alice", ""))

	v.write("daniel", "Coffee?")
	if said, err := exec.Command("sh", "-c", "kill -9 "+kill).CombinedOutput(); err != nil {
		v.t.Fatalf("kill -9 %s: %v, %s", kill, err, said)
	}
	out.await(v.t, "node3 (process ")
	v.write("daniel", "Are you still there?")
	v.write("canteen", "What is for lunch?")
	v.write("canteen", "Thanks, Jonas")
	v.write("daniel", "Bye")

	v.checkAnswers("daniel", v.read("alice", "See you later!")[before:], "Give me five minutes", "still here", "See you later!")
	canteen := slices.DeleteFunc(v.read("canteen", "You're welcome!"), func(m message) bool { return strings.HasPrefix(m.ID, "history-") })
	v.checkAnswers("jonas", canteen, "I'd take the curry", "You're welcome!")
}

func (v visit) checkAnswers(author string, all []message, want ...string) {
	v.t.Helper()
	got := slices.DeleteFunc(transcript(all), func(l string) bool { return !strings.HasPrefix(l, author+": ") })
	if !slices.EqualFunc(got, want, strings.Contains) {
		v.t.Errorf("the answers are %q, want %q", got, want)
	}
}

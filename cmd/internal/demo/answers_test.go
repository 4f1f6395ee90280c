package demo

import (
	"slices"
	"strings"
	"testing"
)

func named(t *testing.T, local string) person {
	t.Helper()
	p, ok := colleagueNamed(local)
	if !ok {
		t.Fatalf("%s is no colleague", local)
	}
	return p
}

func TestHistoryIsConsistent(t *testing.T) {
	written := map[string]bool{}
	for i, l := range history {
		author := named(t, l.from) // so not the visitor
		in, isRoom := roomNamed(l.to)
		if isRoom && !in.has(author) {
			t.Errorf("%s is no member of %s", l.from, l.to)
		}
		if !isRoom && l.to != visitor.local() {
			named(t, l.to)
		}

		if written[l.text] {
			t.Errorf("%q is repeated", l.text)
		}
		written[l.text] = true

		if l.replyTo > 0 && (!isRoom || history[i-l.replyTo].to != l.to) {
			t.Errorf("%q replies to a message outside its room", l.text)
		}
	}
}

func TestAnswersFitTheMessage(t *testing.T) {
	for _, tc := range []struct{ name, who, where, text, want string }{
		{"approval", "bob", "release", "Yes, let’s ship it!", "Thursday it is"},
		{"refusal", "bob", "release", "@Bob Okafor no, Thursday is too early", "hold the release"},
		{"a question is no approval", "bob", "release", "Is the build ok?", "build is green"},
		{"a decision has its place", "bob", "", "Yes", "Got it"},
		{"choice", "emma", "", "The German version", "German first"},
		{"doubt is no approval", "bob", "release", "I'm not sure", "take your time"},
		{"a pause is no choice", "emma", "", "one second", "take your time"},
		{"a question is no choice", "emma", "", "Is the import fixed?", "import is fixed"},
		{"the history's subject", "hugo", "", "Thanks, which servers?", "staging servers"},
		{"help", "daniel", "", "What can you do?", "Ask me about"},
		{"on the phone", "carol", "", "Sure", "still on the phone, so just briefly.\nI've told them"},
		{"in a meeting", "olga", "", "Hello Olga", "in the meeting"},
		{"greeting", "hugo", "", "Good morning, Hugo!", "Hi Alice"},
		{"greeting with a request", "hugo", "", "Hi, where do I find the holiday plan?", "Good question"},
		{"after a failover", "hugo", "", "Are you still there?", "still here"},
		{"thanks", "keiko", "release", "Thanks for the translation", "welcome"},
		{"file", "hugo", "", "https://127.0.0.1:8443/files/abc/lunch.png", "Got the file"},
		{"anything else", "hugo", "", "我到了", "Got it"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := new(script).answer(named(t, tc.who), tc.where, tc.text); !strings.Contains(got, tc.want) {
				t.Errorf("got %q, want %q in it", got, tc.want)
			}
		})
	}
}

func TestOnlyItsSubjectChangesADecision(t *testing.T) {
	var s script
	for _, step := range [][2]string{
		{"Yes", "Thursday it is"},
		{"No, the other one", "Got it"},
		{"Yes, ship it", "in good shape"},
		{"No, not Thursday. Friday?", "hold the release"},
	} {
		if got := s.answer(named(t, "bob"), "release", step[0]); !strings.Contains(got, step[1]) {
			t.Errorf("%q is answered with %q, want %q in it", step[0], got, step[1])
		}
	}
}

func TestNoColleagueRepeatsAnAnswer(t *testing.T) {
	s, said := &script{}, map[saying]bool{}
	for range 2 { // runs of the demo
		for _, p := range colleagues {
			for _, text := range []string{"Hi", "Yes", "Lunch?", "Why?", "Thanks", "Hm"} {
				answer := saying{p, s.answer(p, "", text)}
				if said[answer] || answer.text == "" || answer.text == lastResort {
					t.Fatalf("%s answers %q with %q", p.name, text, answer.text)
				}
				said[answer] = true
			}
		}

		s = &script{}
		for answer := range said {
			s.remember(answer.who, answer.text)
		}
	}
}

func TestColleaguesUseUpNewAnswersFirst(t *testing.T) {
	var s script
	for i, want := range acknowledgments {
		if got := s.answer(named(t, []string{"hugo", "liam"}[i%2]), "", "Hm"); got != want {
			t.Errorf("answer %d is %q, want %q", i, got, want)
		}
	}
}

func TestWhoAnswersInARoom(t *testing.T) {
	release, _ := roomNamed("release")
	for _, tc := range []struct {
		name, text, repliedNick string
		want                    []string
	}{
		{"the host", "Good news", "", []string{"bob"}},
		{"a mention", "@Keiko Tanaka thanks", "Emma Fischer", []string{"keiko"}},
		{"two names", "emma and Farid, look", "", []string{"emma", "farid"}},
		{"a name inside a word", "What a dilemma", "", []string{"bob"}},
		{"a name of no member", "Ask Hugo", "", []string{"bob"}},
		{"a reply", "Good news", "Daniel Reyes", []string{"daniel"}},
		{"a reply to herself", "Also", visitor.name, []string{"bob"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var got []string
			for _, p := range colleagues {
				if answersInRoom(p, release, tc.text, tc.repliedNick) {
					got = append(got, p.local())
				}
			}
			if !slices.Equal(got, tc.want) {
				t.Errorf("got %v, want %v", got, tc.want)
			}
		})
	}
}

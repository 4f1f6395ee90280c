package simulation

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestGeneratedScriptsParse(t *testing.T) {
	used := map[string]bool{}
	for seed := range uint64(200) {
		s := Generate(seed)
		if parsed, err := Parse(s.String()); err != nil || !reflect.DeepEqual(parsed, Generate(seed)) {
			t.Fatalf("seed %d changes when it is written and read: %v", seed, err)
		}
		for _, step := range s.Steps {
			used[step[0]] = true
		}
	}
	for _, f := range families {
		for _, v := range f.verbs {
			if !used[v.name] {
				t.Errorf("no seed uses %s", v.name)
			}
		}
	}
}

func TestParse(t *testing.T) {
	s, err := Parse("\ufeff# title\r\r\nNodes\t2\r\nwitness\r\nCREATE a # first\r\n")
	if want := "seed 1\nnodes 2\nwitness\ncreate a\n"; err != nil || s.String() != want {
		t.Errorf("got %q, %v; want %q", s, err, want)
	}
	for line, cause := range map[string]string{
		"explode":           "unknown verb",
		"chat a":            "takes 3 arguments",
		"create zoe":        "argument 1",
		"wait 24h":          "argument 1",
		"nodes":             "nodes NUMBER",
		"nodes 0":           "1 to 5 nodes",
		"after 1s create a": "a fault or a client's step",
		"after 1s":          "takes 2 arguments",
	} {
		if _, err := Parse("create a\n" + line); err == nil || !strings.Contains(err.Error(), "line 2") || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s: got %v, want line 2 and %q", line, err, cause)
		}
	}
	if _, err := Parse("\xff\xfen\x00"); err == nil || !strings.Contains(err.Error(), "UTF-16") {
		t.Errorf("UTF-16: %v", err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(Generate(1).String())
	f.Add("no-bounce\nafter 1s kill n1,n2")
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := Parse(text); err == nil {
			if again, err := Parse(s.String()); err != nil || !reflect.DeepEqual(again, s) {
				t.Errorf("%q became %q: %v", s, again, err)
			}
		}
	})
}

func TestShrinkKeepsOnlyTheCause(t *testing.T) {
	s := Generate(1)
	s.Nodes, s.Peer = 5, true
	s.Steps = append(slices.Insert(s.Steps, 20, Step{"wait", "7s"}), Step{"kill", "n4"})
	short := Shrink(s, func(c Script) (Script, bool) {
		return c, c.Nodes >= 3 && strings.Contains(c.String(), "wait 7s") && strings.Contains(c.String(), "kill n4")
	})
	if want := "seed 1\nnodes 3\nwait 7s\nkill n4\n"; short.String() != want {
		t.Errorf("got %q, want %q", short, want)
	}
}

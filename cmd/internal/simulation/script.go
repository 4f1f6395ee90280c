package simulation

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Step is a verb with its arguments.
type Step []string

// String returns the step as a line of a script.
func (s Step) String() string { return strings.Join(s, " ") }

// action returns the step without a leading "after DURATION".
func (s Step) action() Step {
	if s[0] == "after" && len(s) > 2 {
		return s[2:]
	}
	return s
}

// Script describes a world and what happens in it. An audit follows the last step.
type Script struct {
	Seed     uint64 // of the network's jitter and of crypto/rand
	Nodes    int
	Witness  bool // in addition to Nodes
	NoBounce bool // session.bounce_without_quorum is off
	Peer     bool // a peer cluster with one node
	Reports  bool // clients send receipts, markers and read positions
	Steps    []Step

	ResumeTimeout time.Duration // c2s.resume_timeout; 0: the default
}

// String returns the text that Parse reads.
func (s Script) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "seed %d\nnodes %d\n", s.Seed, s.Nodes)
	if s.Witness {
		text.WriteString("witness\n")
	}
	if s.NoBounce {
		text.WriteString("no-bounce\n")
	}
	if s.Reports {
		text.WriteString("reports\n")
	}
	if s.Peer {
		text.WriteString("peer\n")
	}
	if s.ResumeTimeout != 0 {
		fmt.Fprintf(&text, "resume-timeout %v\n", s.ResumeTimeout)
	}
	for _, step := range s.Steps {
		text.WriteString(step.String() + "\n")
	}
	return text.String()
}

// Without returns the script without the steps that have one of the verbs.
func (s Script) Without(verbs ...string) Script {
	s.Steps = filter(s.Steps, func(step Step) bool { return !slices.Contains(verbs, step.action()[0]) })
	return s
}

// Parse reads a script. Letter case and empty lines are ignored, and # starts a comment.
func Parse(text string) (Script, error) {
	s := Script{Seed: 1, Nodes: 3}
	if strings.Contains(text, "\x00") {
		return s, errors.New("the file is not UTF-8 text; save it as UTF-8, not UTF-16")
	}
	text = strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n").Replace(text)
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(strings.ToLower(line)); len(words) > 0 {
			if err := s.parseLine(words); err != nil {
				return s, fmt.Errorf("line %d, %q: %w", i+1, strings.TrimSpace(line), err)
			}
		}
	}
	return s, nil
}

func (s *Script) parseLine(words []string) (err error) {
	switch {
	case words[0] == "seed" && len(words) == 2:
		s.Seed, err = strconv.ParseUint(words[1], 10, 64)
	case words[0] == "nodes" && len(words) == 2:
		if s.Nodes, err = strconv.Atoi(words[1]); s.Nodes < 1 || s.Nodes > maxNodes {
			err = fmt.Errorf("a cluster has 1 to %d nodes", maxNodes)
		}
	case words[0] == "witness" && len(words) == 1:
		s.Witness = true
	case words[0] == "no-bounce" && len(words) == 1:
		s.NoBounce = true
	case words[0] == "reports" && len(words) == 1:
		s.Reports = true
	case words[0] == "peer" && len(words) == 1:
		s.Peer = true
	case words[0] == "resume-timeout" && len(words) == 2 && durations(time.Second, maxWait, "").accepts(words[1]):
		s.ResumeTimeout = duration(words[1])
	case slices.Contains([]string{"seed", "nodes", "witness", "no-bounce", "reports", "peer", "resume-timeout"}, words[0]):
		err = errors.New("write seed NUMBER, nodes NUMBER, witness, no-bounce, reports, peer or resume-timeout DURATION")
	default:
		s.Steps, err = append(s.Steps, words), Step(words).validate()
	}
	return err
}

func (s Step) validate() error {
	if action := s.action(); len(action) < len(s) {
		if v := verbNamed(action[0]); !aDuration.accepts(s[1]) || v == nil || v.traits&concurrent == 0 {
			return fmt.Errorf("%s takes a duration, and a fault or a client's step", s[0])
		}
		return action.validate()
	}
	v := verbNamed(s[0])
	if v == nil {
		return fmt.Errorf("unknown verb %q; see cmd/internal/simulation/verbs.go", s[0])
	}
	if len(s)-1 != len(v.args) {
		example := Step{v.name}
		for _, arg := range v.args {
			example = append(example, arg.values[:min(1, len(arg.values))]...)
		}
		return fmt.Errorf("%s takes %d arguments, as in %q", v.name, len(v.args), example)
	}
	for i, arg := range v.args {
		if !arg.accepts(s[i+1]) {
			return fmt.Errorf("argument %d is invalid or out of range; seeds use %s", i+1, strings.Join(slices.Compact(slices.Clone(arg.values)), ", "))
		}
	}
	return nil
}

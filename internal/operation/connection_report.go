package operation

import (
	"slices"
	"strings"
)

// TestReport is the output of a connection test.
type TestReport struct {
	Sentence
	Warning string `json:"warning,omitempty"` // what the test could not verify
	Verdict
	Steps []Step `json:"steps"`
}

// Step is one step of a connection test, such as DNS, TLS or authentication.
type Step struct {
	Server       string `json:"server"`
	Step         string `json:"step"`
	OK           bool   `json:"ok"`
	Milliseconds int64  `json:"ms"`
	Result       string `json:"result"` // the outcome, or the failure and its remedy
}

// Add appends a step. A failed one fails the test.
func (r *TestReport) Add(s Step) { r.Steps, r.Failed = append(r.Steps, s), r.Failed || !s.OK }

// Failures lists the failed steps in one line. Without any, it returns the report's text.
func (r *TestReport) Failures() string {
	var all []string
	for _, s := range r.Steps {
		if !s.OK {
			parts := slices.DeleteFunc([]string{s.Server, s.Step, s.Result}, func(part string) bool { return part == "" })
			all = append(all, strings.Join(parts, ": "))
		}
	}
	if all == nil {
		return r.Text
	}
	return strings.Join(all, "; ")
}

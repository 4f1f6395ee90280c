package jobs

import (
	"encoding/json"
	"io"
	"strings"
	"testing"

	"muster/internal/process/panics"
	"muster/router/jobs"
)

// TestStatusOfAnEarlierRelease: during an upgrade, nodes of both releases read each other's answers.
func TestStatusOfAnEarlierRelease(t *testing.T) {
	const released = `[{"job":"move","placement":"any-node","node":"","state":"failing","last_success":"2026-01-02T03:04:05Z","last_failure":"2026-01-02T03:04:06Z","last_error":"EOF"}]`
	var all []Job
	if err := json.Unmarshal([]byte(released), &all); err != nil {
		t.Fatal(err)
	}
	if again, _ := json.Marshal(all); string(again) != released || summary(all) != "Failing jobs: move." {
		t.Errorf("%s: %s", again, summary(all))
	}
}

func TestDescribeKeys(t *testing.T) {
	keys := []jobs.Status{{Name: "a", LastError: &panics.Error{Value: "user data"}}}
	for name := range strings.FieldsSeq("b c d e f g") {
		keys = append(keys, jobs.Status{Name: name, LastError: io.EOF})
	}
	if got := describeKeys(keys); got != "a: the background job crashed because of a bug in Muster (panic); the stack trace is in the node's log. Run muster diagnose and send the archive to support | b: EOF | c: EOF | d: EOF | e: EOF | and 2 more" {
		t.Error(got)
	}
}

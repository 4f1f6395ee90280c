package replication

import (
	"testing"

	"muster/fsm"
	"muster/internal/fault"
)

func TestForwardedResultKeepsReason(t *testing.T) {
	for text, want := range map[string]fault.Reason{
		"the node has another pubsub#access_model": fault.PreconditionNotMet,
		"an item has at most 1024 bytes here":      fault.PayloadTooBig,
		"the node is full":                         fault.NodeFull,
		"the node exists already":                  "",
	} {
		sent := fault.Reword(fault.New(fault.Conflict, "pubsub.publish", "", text))
		got, err := decodeApplied(encodeApplied(applied{results: []fsm.Result{{Err: sent}}}))
		if err != nil {
			t.Fatal(err)
		}
		if reason := fault.ReasonOf(got.results[0].Err); reason != want {
			t.Errorf("%v: the reason is %q, want %q", sent, reason, want)
		}
	}
}

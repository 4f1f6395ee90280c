package peering

import (
	"slices"
	"testing"

	"muster/feature/identity/peers/state"
	"muster/feature/identity/peers/state/peeringpb"
	"muster/fsm/fsmtest"
	"muster/internal/network/peerlink"
)

func TestAdmit(t *testing.T) {
	ca := peerlink.Fingerprint{1}
	sameID := ca
	sameID[31] = 1
	c := &peeringpb.Cluster{Ca: ca[:], Generation: 5, LastNode: 3, Nodes: []*peeringpb.Node{{Id: 2}}}
	for name, test := range map[string]struct {
		subject peerlink.Subject
		want    bool
	}{
		"listed node":         {peerlink.Subject{CA: ca, Generation: 5, Node: 2}, true},
		"node that joined":    {peerlink.Subject{CA: ca, Generation: 5, Node: 4}, true},
		"removed node":        {peerlink.Subject{CA: ca, Generation: 5, Node: 3}, false},
		"restored cluster":    {peerlink.Subject{CA: ca, Generation: 6, Node: 3}, true},
		"replaced original":   {peerlink.Subject{CA: ca, Generation: 4, Node: 2}, false},
		"other CA of same ID": {peerlink.Subject{CA: sameID, Generation: 5, Node: 2}, false},
	} {
		if err := admit(c, test.subject); (err == nil) != test.want {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCheckAddress(t *testing.T) {
	for address, want := range map[string]bool{"": true, "im1.example.com": true, "192.0.2.1:7400": true, "2001:db8::1": true, "[2001:db8::1]:1": true,
		"im1": false, "im1:7400": false, "0.0.0.0": false, "a.example:0": false, "a.example:http": false, "https://a.example": false} {
		if err := checkAddress(address); (err == nil) != want {
			t.Errorf("%q: %v", address, err)
		}
	}
}

func TestDiffSkipsInvalidEntries(t *testing.T) {
	reply := &peeringpb.PullReply{Cluster: &peeringpb.Cluster{Domains: []string{"a.test"}}, Buckets: []*peeringpb.Bucket{{Number: state.Buckets}}}
	for _, name := range []string{"ok@a.test", "x@b.test", "Upper@a.test", "a.test", "x@a.test/resource"} {
		bucket, _ := state.Hash(name)
		reply.Buckets = append(reply.Buckets, &peeringpb.Bucket{Number: uint32(bucket), Users: []string{name, "misplaced@a.test"}})
	}
	add, remove, invalid := diff(fsmtest.New(t, state.Module()).M, "id", reply, make([]uint64, state.Buckets))
	if !slices.Equal(add, []string{"ok@a.test"}) || remove != nil || invalid != 10 {
		t.Errorf("add %v, remove %v, %d invalid", add, remove, invalid)
	}
}

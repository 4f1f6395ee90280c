package state_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"muster/feature/identity/peers/state"
	"muster/feature/identity/peers/state/peeringpb"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

func peer(name string) *peeringpb.Cluster {
	ca := sha256.Sum256([]byte(name))
	return &peeringpb.Cluster{Ca: ca[:], Name: name, Domains: []string{"example.com"}, Scheme: "user-id", LastNode: 1,
		Nodes: []*peeringpb.Node{{Id: 1, Name: "n1", Address: "n1." + name + ".test:7400"}}}
}

func modules() []fsm.Module {
	return []fsm.Module{cluster.Module(), config.Module(user.DomainInUse), user.ModuleWith(user.HooksOf(state.Module())), state.Module()}
}

func founding() []*log.Entry {
	node := cluster.Member{Name: "n1", ClusterAddr: "n1:7400", NewestVersion: log.NewestVersion}
	return []*log.Entry{cluster.InitEntry(cluster.Init{ID: "c-1", Version: state.Since, Node: node}), config.AddDomainEntry("example.com")}
}

func newRig(t *testing.T, peers ...string) *fsmtest.Rig {
	r := fsmtest.New(t, modules()...)
	r.Must(founding()...)
	for _, name := range peers {
		r.Must(state.AddEntry(peer(name), "emea", nil))
	}
	return r
}

func TestRefusals(t *testing.T) {
	changed := func(name string, change func(*peeringpb.Cluster)) *peeringpb.Cluster {
		c := peer(name)
		change(c)
		return c
	}
	add := func(change func(*peeringpb.Cluster)) *log.Entry {
		return state.AddEntry(changed("new", change), "emea", nil)
	}
	amer := state.ID(peer("amer"))
	for name, c := range map[string]struct {
		entry *log.Entry
		want  fault.Code
	}{
		"own name":           {state.AddEntry(peer("emea"), "emea", nil), fault.Conflict},
		"name of a peer":     {add(func(c *peeringpb.Cluster) { c.Name = "amer" }), fault.Conflict},
		"ID of a peer":       {add(func(c *peeringpb.Cluster) { copy(c.Ca, peer("amer").Ca[:8]) }), fault.Conflict},
		"name is no label":   {add(func(c *peeringpb.Cluster) { c.Name = "a.b" }), fault.BadRequest},
		"short fingerprint":  {add(func(c *peeringpb.Cluster) { c.Ca = nil }), fault.BadRequest},
		"no nodes":           {add(func(c *peeringpb.Cluster) { c.Nodes = nil }), fault.BadRequest},
		"address":            {add(func(c *peeringpb.Cluster) { c.Nodes[0].Address = "a b:1" }), fault.BadRequest},
		"control characters": {add(func(c *peeringpb.Cluster) { c.Nodes[0].Name = "\x1b[2J" }), fault.BadRequest},
		"domain":             {add(func(c *peeringpb.Cluster) { c.Domains = []string{"a@b"} }), fault.BadRequest},
		"no description":     {state.AddEntry(nil, "emea", nil), fault.BadRequest},
		"renaming with peer": {state.AddEntry(peer("new"), "other", nil), fault.Conflict},
		"unknown token":      {state.AddEntry(peer("new"), "emea", []byte("x")), fault.Forbidden},
		"update of stranger": {state.UpdateEntry(peer("new")), fault.NotFound},
		"update of name":     {state.UpdateEntry(changed("amer", func(c *peeringpb.Cluster) { c.Name = "x" })), fault.Conflict},
		"older generation":   {state.UpdateEntry(changed("amer", func(c *peeringpb.Cluster) { c.Generation = -1 })), fault.Stale},
		"users of stranger":  {state.DirectoryEntry("0123456789abcdef", []string{"a@example.com"}, nil), fault.NotFound},
		"foreign domain":     {state.DirectoryEntry(amer, []string{"a@example.org"}, nil), fault.BadRequest},
		"not normalized":     {state.DirectoryEntry(amer, []string{"A@example.com"}, nil), fault.BadRequest},
		"too many changes":   {state.DirectoryEntry(amer, nil, make([]string, state.MaxChanges+1)), fault.TooLarge},
	} {
		t.Run(name, func(t *testing.T) {
			if err := newRig(t, "amer").M.Check(c.entry); !fault.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}

func TestLimits(t *testing.T) {
	r := newRig(t)
	for i := range state.MaxPeers {
		r.Must(state.AddEntry(peer(fmt.Sprint("p", i)), "emea", nil))
	}
	r.Must(state.AddEntry(peer("p0"), "emea", nil)) // pairing again needs no room
	if err := r.M.Check(state.AddEntry(peer("last"), "emea", nil)); !fault.Is(err, fault.TooLarge) {
		t.Errorf("the 31st cluster: %v", err)
	}
	for i := range state.MaxInvitations {
		r.Must(state.InviteEntry([]byte{byte(i)}, fsmtest.Start.Add(time.Hour), "emea"))
	}
	if err := r.M.Check(state.InviteEntry([]byte("last"), fsmtest.Start.Add(time.Hour), "emea")); !fault.Is(err, fault.TooLarge) {
		t.Errorf("too many invitations: %v", err)
	}
}

// TestDirectory compares routes, duplicates, counts and digests with a model after random changes.
func TestDirectory(t *testing.T) {
	ids := []string{state.ID(peer("amer")), state.ID(peer("apac"))}
	names := []string{"a@example.com", "b@example.com", "c@example.com"}
	rapid.Check(t, func(rt *rapid.T) {
		r := newRig(t, "amer", "apac")
		homes, local := map[string][]string{}, map[string]bool{}
		for range 15 {
			name, id := rapid.SampledFrom(names).Draw(rt, "name"), rapid.SampledFrom(ids).Draw(rt, "peer")
			switch action := rapid.IntRange(0, 2).Draw(rt, "action"); {
			case action == 0:
				if r.Must(state.DirectoryEntry(id, []string{name, name}, nil)); !slices.Contains(homes[name], id) {
					homes[name] = append(homes[name], id)
				}
			case action == 1:
				r.Must(state.DirectoryEntry(id, nil, []string{name}))
				homes[name] = slices.DeleteFunc(homes[name], func(other string) bool { return other == id })
			case local[name]:
				r.Must(user.EraseEntry(name))
				local[name] = false
			default:
				r.Must(user.CreateEntry(user.User{Name: name}))
				local[name] = true
			}
			var duplicates, listed []string
			digests, count := make([]uint64, state.Buckets), 0
			for _, name := range names {
				routed := user.RemoteTransport(r.M, jid.MustParse(name)) == state.Transport
				if got := state.Homes(r.M, name); !slices.Equal(got, homes[name]) || routed != (len(got) > 0 && !local[name]) {
					rt.Fatalf("%s: homes %v, routed %v; want %v, local %v", name, got, routed, homes[name], local[name])
				}
				if n := len(homes[name]); n > 1 || n == 1 && local[name] {
					duplicates = append(duplicates, name)
				}
				if bucket, term := state.Hash(name); slices.Contains(homes[name], id) {
					digests[bucket] += term
					count++
				}
			}
			state.Duplicates(r.M, "", func(name string) bool { listed = append(listed, name); return true })
			if !slices.Equal(listed, duplicates) || state.CountDuplicates(r.M) != len(duplicates) {
				rt.Fatalf("duplicates %v, counted %d; want %v", listed, state.CountDuplicates(r.M), duplicates)
			}
			if !slices.Equal(state.Digests(r.M, id), digests) || state.Count(r.M, id) != count {
				rt.Fatalf("digests or count of %s differ", id)
			}
		}
	})
}

func TestSchemesDiffer(t *testing.T) {
	r := newRig(t, "amer", "apac")
	if state.SchemesDiffer(r.M) {
		t.Error("equal schemes differ")
	}
	changed := peer("apac")
	changed.Scheme = user.SchemeDirectoryURI
	r.Must(state.UpdateEntry(changed))
	if !state.SchemesDiffer(r.M) {
		t.Error("a peer's new scheme is not noticed")
	}
}

package state_test

import (
	"strings"
	"testing"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

var (
	service = jid.MustParse("pubsub.example.com")
	remote  = jid.MustParse("dan@partner.example")
)

func publishKiB(node string, author jid.JID, id string, kib int) *log.Entry {
	return state.ContributeEntry(service, node, author, nil, []state.Item{item(id, strings.Repeat("x", kib<<10))}, false)
}

func TestServiceRefusals(t *testing.T) {
	for _, c := range []struct {
		name    string
		entries []*log.Entry // the last is refused
		want    fault.Code
	}{
		{"no creator", []*log.Entry{state.CreateEntry(service, "m", nil)}, fault.BadRequest},
		{"no author", []*log.Entry{state.PublishEntry(service, "n", nil, item("a", ""))}, fault.BadRequest},
		{"deleted creator", []*log.Entry{user.EraseEntry(bob.String()), state.CreateServiceEntry(service, "m", bob, nil)}, fault.NotAcceptable},
		{"deleted subscriber", []*log.Entry{user.EraseEntry(bob.String()), state.SubscribeEntry(service, "n", bob, "subscribed")}, fault.NotAcceptable},
		{"last owner", []*log.Entry{state.AffiliateEntry(service, "n", alice, "publisher")}, fault.NotAcceptable},
		{"bytes over all nodes of the creator", []*log.Entry{config.SetEntry("pubsub.service_max_bytes", "102400", 0),
			state.CreateServiceEntry(service, "m", alice, nil), publishKiB("n", alice, "a", 60), publishKiB("m", alice, "b", 60)}, fault.TooLarge},
		{"share of an unaffiliated publisher", []*log.Entry{state.ConfigureEntry(service, "n", []state.Given{option(state.PublishModel, "open")}),
			publishKiB("n", remote, "a", 150), publishKiB("n", remote, "b", 150)}, fault.TooLarge},
		{"item of another publisher", []*log.Entry{state.ConfigureEntry(service, "n", []state.Given{option(state.PublishModel, "open")}),
			publishKiB("n", alice, "a", 1), publishKiB("n", remote, "a", 1)}, fault.Forbidden},
		{"subscribers", []*log.Entry{config.SetEntry("pubsub.service_max_subscribers", "2", 0),
			state.SubscribeEntry(service, "n", remote, "subscribed"), state.SubscribeEntry(service, "n", remote, "none"),
			state.SubscribeEntry(service, "n", bob, "subscribed"), state.SubscribeEntry(service, "n", remote, "subscribed")}, fault.TooLarge},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := rig(t)
			r.Must(state.CreateServiceEntry(service, "n", alice, nil))
			for _, e := range c.entries[:len(c.entries)-1] {
				r.Must(e)
			}
			r.Refused(c.entries[len(c.entries)-1], c.want)
		})
	}
}

// TestServiceLeavesNoRows: counters and indexes go with the last node, also if its creator was deleted before it.
func TestServiceLeavesNoRows(t *testing.T) {
	r := rig(t)
	r.Must(state.CreateServiceEntry(service, "shared", alice, nil), state.CreateServiceEntry(service, "own", alice, nil),
		state.AffiliateEntry(service, "shared", bob, "publisher"), state.SubscribeEntry(service, "shared", remote, "subscribed"),
		publishKiB("shared", alice, "a", 1), publishKiB("shared", bob, "b", 1), publishKiB("own", alice, "c", 1))
	r.Must(user.EraseEntry(alice.String()))
	if n, ok := state.GetNode(r.M, service, "shared"); !ok || n.Items != 2 || !n.Creator.IsZero() {
		t.Fatalf("after its creator's deletion the node is %+v, %v", n, ok)
	}
	r.Must(config.SetEntry("pubsub.service_max_bytes", "102400", 0), publishKiB("shared", bob, "b", 98))
	r.Refused(publishKiB("shared", bob, "d", 1), fault.TooLarge) // its own quota counts the items that it had
	r.Must(state.DeleteEntry(service, "shared"))
	for _, m := range []fsm.Module{state.Module(), state.LaterModule()} {
		for _, table := range m.Tables {
			for key := range table.Bytes().Keys(r.M) {
				t.Errorf("%s still has %q", table.Name(), key)
			}
		}
	}
}

// TestServiceNeedsVersion5: until then an entry for a service is refused as an earlier release refuses it.
func TestServiceNeedsVersion5(t *testing.T) {
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(state.DeleteUser), state.Module(), state.LaterModule())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", CACert: []byte("x"), Version: 4, Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: 4}}))
	r.Must(config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: alice.String()}))
	if err := r.Apply(state.CreateServiceEntry(service, "n", alice, nil))[0].Err; !fault.Is(err, fault.NotFound) {
		t.Errorf("got %v", err)
	}
}

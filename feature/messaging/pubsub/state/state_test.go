package state_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

var (
	alice = jid.MustParse("alice@example.com")
	bob   = jid.MustParse("bob@example.com")
)

func rig(tb testing.TB) *fsmtest.Rig {
	r := fsmtest.New(tb, cluster.Module(), config.Module(), user.Module(state.DeleteUser), state.Module(), state.LaterModule())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", CACert: []byte("x"), Version: log.NewestVersion,
		Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}))
	r.Must(config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: alice.String()}), user.CreateEntry(user.User{Name: bob.String()}))
	return r
}

func option(name string, values ...string) state.Given {
	return state.Given{Name: name, Values: values}
}

func item(id, text string) state.Item { return state.Item{ID: id, XML: []byte("<x>" + text + "</x>")} }

// ids lists a node's items, the latest first.
func ids(r *fsmtest.Rig, node string) string {
	var all []string
	state.Newest(r.M, alice, node, 0, func(it state.Item) bool { all = append(all, it.ID); return true })
	return strings.Join(all, " ")
}

func TestItems(t *testing.T) {
	keep := func(n string) []state.Given { return []state.Given{option(state.MaxItems, n)} }
	tests := []struct {
		name    string
		entries []*log.Entry
		want    string
	}{
		{"one is kept by default", []*log.Entry{state.PublishEntry(alice, "n", nil, item("a", "1")), state.PublishEntry(alice, "n", nil, item("b", "2"))}, "b"},
		{"as many as the node says", []*log.Entry{state.PublishEntry(alice, "n", keep("2"), item("a", "1"), item("b", "2"), item("c", "3"))}, "c b"},
		{"an earlier one is replaced", []*log.Entry{state.PublishEntry(alice, "n", keep("max"), item("a", "1"), item("b", "2"), item("a", "3"))}, "a b"},
		{"fewer after a configuration", []*log.Entry{state.PublishEntry(alice, "n", keep("max"), item("a", "1"), item("b", "2")), state.ConfigureEntry(alice, "n", keep("1"))}, "b"},
		{"none is persistent: the last one stays for who comes later", []*log.Entry{state.PublishEntry(alice, "n", []state.Given{option(state.PersistItems, "0"), option(state.MaxItems, "9")}, item("a", "1"), item("b", "2"))}, "b"},
		{"retracted", []*log.Entry{state.PublishEntry(alice, "n", keep("max"), item("a", "1"), item("b", "2"), item("c", "2")), state.RetractEntry(alice, "n", true, "a", "c")}, "b"},
		{"purged", []*log.Entry{state.PublishEntry(alice, "n", keep("max"), item("a", "1"), item("b", "2")), state.PurgeEntry(alice, "n")}, ""},
		{"deleted and made again", []*log.Entry{state.PublishEntry(alice, "n", keep("max"), item("a", "1")), state.DeleteEntry(alice, "n"), state.CreateEntry(alice, "n", nil)}, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r := rig(t)
			r.Must(tt.entries...)
			if got := ids(r, "n"); got != tt.want {
				t.Errorf("the node has %q, want %q", got, tt.want)
			}
			if n, _ := state.GetNode(r.M, alice, "n"); n.Items != len(strings.Fields(tt.want)) {
				t.Errorf("it counts %d", n.Items)
			}
			r.Verify()
		})
	}
}

// TestFullNode: a node that has been full for long keeps the latest items, also where its items were removed by hand or all at once,
// and has them in their order.
func TestFullNode(t *testing.T) {
	r := rig(t)
	publish := func(id string) {
		r.Must(state.PublishEntry(alice, "n", []state.Given{option(state.MaxItems, "3")}, item(id, "x")))
	}
	for i := range 20 {
		publish(fmt.Sprint("a", i))
	}
	r.Must(state.RetractEntry(alice, "n", true, "a18"), state.RetractEntry(alice, "n", true, "a17"))
	for _, id := range []string{"b", "c", "a19", "d"} {
		publish(id)
	}
	if got := ids(r, "n"); got != "d a19 c" {
		t.Errorf("the node has %q", got)
	}
	r.Must(state.PurgeEntry(alice, "n"))
	for i := range 5 {
		publish(fmt.Sprint("e", i))
	}
	if got := ids(r, "n"); got != "e4 e3 e2" {
		t.Errorf("after a purge the node has %q", got)
	}
	r.Must(state.DeleteEntry(alice, "n"))
	for i := range 5 {
		publish(fmt.Sprint("f", i))
	}
	if got := ids(r, "n"); got != "f4 f3 f2" {
		t.Errorf("made again the node has %q", got)
	}
	r.Verify()
}

func TestRefused(t *testing.T) {
	r := rig(t)
	r.Must(state.PublishEntry(alice, "n", []state.Given{option(state.AccessModel, "whitelist")}, item("a", "1")))
	r.Must(config.SetEntry("pubsub.max_items", "50", 0))
	tests := []struct {
		name  string
		entry *log.Entry
		code  fault.Code
	}{
		{"no such user", state.PublishEntry(jid.MustParse("carol@example.com"), "n", nil, item("a", "")), fault.NotFound},
		{"no name", state.PublishEntry(alice, "", nil, item("a", "")), fault.BadRequest},
		{"zero byte", state.PublishEntry(alice, "a\x00b", nil, item("a", "")), fault.BadRequest},
		{"zero byte in an item", state.PublishEntry(alice, "n", nil, item("a\x00b", "")), fault.BadRequest},
		{"long name", state.PublishEntry(alice, "n", nil, item(strings.Repeat("a", 1024), "")), fault.BadRequest},
		{"large item", state.PublishEntry(alice, "n", nil, item("a", strings.Repeat("a", 200<<10))), fault.TooLarge},
		{"other access", state.PublishEntry(alice, "n", []state.Given{option(state.AccessModel, "open")}, item("a", "")), fault.Conflict},
		{"unknown option", state.PublishEntry(alice, "n", []state.Given{option("pubsub#colour", "red")}, item("a", "")), fault.NotAcceptable},
		{"unknown value", state.ConfigureEntry(alice, "n", []state.Given{option(state.AccessModel, "everybody")}), fault.NotAcceptable},
		{"doubled option", state.ConfigureEntry(alice, "n", []state.Given{option(state.MaxItems, "2"), option(state.MaxItems, "3")}), fault.NotAcceptable},
		{"too many items", state.ConfigureEntry(alice, "n", []state.Given{option(state.MaxItems, "51")}), fault.NotAcceptable},
		{"no such item", state.RetractEntry(alice, "n", true, "a", "b"), fault.NotFound},
		{"no such node", state.RetractEntry(alice, "m", true, "a"), fault.NotFound},
		{"the node is there", state.CreateEntry(alice, "n", nil), fault.Conflict},
		{"unknown affiliation", state.AffiliateEntry(alice, "n", bob, "king"), fault.NotAcceptable},
		{"the owner's affiliation", state.AffiliateEntry(alice, "n", alice, "none"), fault.NotAcceptable},
		{"no such subscription", state.SubscribeEntry(alice, "n", bob, "none"), fault.NotFound},
		{"garbage", &log.Entry{Kind: log.PubSubPublish, Body: []byte{0xff}}, fault.BadRequest},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) { r.Refused(tt.entry, tt.code) })
	}
	if got := ids(r, "n"); got != "a" {
		t.Errorf("a refused entry left %q", got)
	}
}

// TestAccountIsBounded: all nodes of a user share one bound, and removing makes room.
func TestAccountIsBounded(t *testing.T) {
	r := rig(t)
	r.Must(config.SetEntry("pubsub.max_account_bytes", "102400", 0))
	big := strings.Repeat("a", 60<<10)
	r.Must(state.PublishEntry(alice, "n", nil, item("a", big)))
	r.Refused(state.PublishEntry(alice, "m", nil, item("a", big)), fault.TooLarge)
	r.Must(state.PublishEntry(alice, "n", nil, item("b", big))) // in the place of the first
	r.Must(state.PurgeEntry(alice, "n"), state.PublishEntry(alice, "m", nil, item("a", big)))
	r.Refused(state.PublishEntry(alice, "n", nil, item("a", big)), fault.TooLarge)
	r.Must(state.DeleteEntry(alice, "m"), state.PublishEntry(alice, "n", nil, item("a", big)))
}

func TestNodesAreBounded(t *testing.T) {
	r := rig(t)
	for i := range state.MaxNodes {
		r.Must(state.CreateEntry(alice, fmt.Sprint("n", i), nil))
	}
	r.Refused(state.PublishEntry(alice, "more", nil, item("a", "")), fault.TooLarge)
}

// TestNames: the log names what a client gives no name to, and a retry has the same answer.
func TestNames(t *testing.T) {
	r := rig(t)
	res := r.Must(state.PublishEntry(alice, "n", []state.Given{option(state.MaxItems, "max")}, item("", "1"), item("x", "2"), item("", "3")))
	got := state.Published(res.Value)
	if len(got) != 3 || got[0] == "" || got[1] != "x" || got[2] == got[0] {
		t.Errorf("published as %q", got)
	}
	slices.Reverse(got)
	if want := ids(r, "n"); want != strings.Join(got, " ") {
		t.Errorf("the node has %q", want)
	}
}

// TestEvents: what others are told of a change, also where one record holds several.
func TestEvents(t *testing.T) {
	all := []state.Given{option(state.MaxItems, "2")}
	tests := []struct {
		name    string
		entries []*log.Entry // one record
		want    string
	}{
		{"published", []*log.Entry{state.PublishEntry(alice, "n", nil, item("c", ""))}, "published c"}, // "a" made room, which is no news
		{"retracted", []*log.Entry{state.RetractEntry(alice, "n", true, "a")}, "retracted a"},
		{"retracted quietly", []*log.Entry{state.RetractEntry(alice, "n", false, "a")}, ""},
		{"two at once", []*log.Entry{state.RetractEntry(alice, "n", true, "a"), state.RetractEntry(alice, "n", true, "b")}, "retracted a, retracted b"},
		{"purged", []*log.Entry{state.PurgeEntry(alice, "n")}, "purged"},
		{"deleted", []*log.Entry{state.DeleteEntry(alice, "n")}, "deleted"},
		{"configured", []*log.Entry{state.ConfigureEntry(alice, "n", []state.Given{option("pubsub#title", "x")})}, ""},
		{"configured, and told", []*log.Entry{state.ConfigureEntry(alice, "n", []state.Given{option(state.NotifyConfig, "1")})}, "configured"},
	}
	names := []string{"published", "retracted", "purged", "deleted", "configured"}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r := rig(t)
			r.Must(state.PublishEntry(alice, "n", all, item("old", ""), item("a", "")), state.PublishEntry(alice, "n", all, item("b", "")))
			r.Must(state.RetractEntry(alice, "n", true, "b"))
			r.Must(state.PublishEntry(alice, "n", all, item("b", "")))
			for _, res := range r.Apply(tt.entries...) {
				if res.Err != nil {
					t.Fatal(res.Err)
				}
			}
			var got []string
			for _, c := range r.Changes {
				if c.Table != state.Nodes && c.Table != state.Items && c.Table != state.Retracted {
					continue
				}
				if e, ok := state.DecodeChange(r.M, c); ok {
					got = append(got, strings.TrimSpace(names[e.What]+" "+e.Item.ID+e.Gone))
				}
			}
			slices.Sort(got)
			if strings.Join(got, ", ") != tt.want {
				t.Errorf("told %q, want %q", got, tt.want)
			}
		})
	}
}

// TestOthersPublish: who may, what of others they may touch, and that it takes no room from the user.
func TestOthersPublish(t *testing.T) {
	r := rig(t)
	carol, dave := jid.MustParse("carol@else.example"), jid.MustParse("dave@else.example")
	put := func(who jid.JID, id, text string) *log.Entry {
		return state.ContributeEntry(alice, "n", who, nil, []state.Item{item(id, text)}, false)
	}
	take := func(who jid.JID, id string) *log.Entry {
		return state.ContributeEntry(alice, "n", who, nil, nil, true, id)
	}
	r.Must(state.PublishEntry(alice, "n", []state.Given{option(state.MaxItems, "4")}, item("a", "1")))
	r.Refused(put(bob, "b", "1"), fault.Forbidden)
	r.Must(state.ConfigureEntry(alice, "n", []state.Given{option(state.PublishModel, "subscribers")}), state.SubscribeEntry(alice, "n", bob, "pending"))
	r.Refused(put(bob, "b", "1"), fault.Forbidden)
	r.Must(state.SubscribeEntry(alice, "n", bob, "subscribed"), put(bob, "b", "1"))
	r.Refused(put(carol, "c", "1"), fault.Forbidden)
	r.Must(state.ConfigureEntry(alice, "n", []state.Given{option(state.PublishModel, "open")}), put(carol, "c", "1"), put(carol, "c", "2"))
	r.Must(state.AffiliateEntry(alice, "n", dave, "outcast"))
	tests := []struct {
		name  string
		entry *log.Entry
		code  fault.Code
	}{
		{"an outcast", put(dave, "d", "1"), fault.Forbidden},
		{"in the place of the user's item", put(carol, "a", "1"), fault.Forbidden},
		{"in the place of another one's", put(carol, "b", "1"), fault.Forbidden},
		{"removing the user's item", take(carol, "a"), fault.Forbidden},
		{"removing none", take(carol, "x"), fault.NotFound},
		{"the user", put(alice, "d", "1"), fault.BadRequest},
		{"another configuration", state.ContributeEntry(alice, "n", bob, []state.Given{option(state.AccessModel, "open")}, []state.Item{item("d", "")}, false), fault.Conflict},
		{"a node that is not there", state.ContributeEntry(alice, "m", bob, nil, []state.Item{item("d", "")}, false), fault.NotFound},
		{"more than one person keeps", put(carol, "d", strings.Repeat("a", 199<<10)), fault.TooLarge},
	}
	r.Must(config.SetEntry("pubsub.max_contributor_bytes", "102400", 0))
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) { r.Refused(tt.entry, tt.code) })
	}
	r.Must(put(carol, "d", "1"))
	r.Refused(put(carol, "e", "1"), fault.TooLarge) // the node has reached its maximum number of items, and nothing of others is pushed out
	if got := ids(r, "n"); got != "d c b a" {
		t.Errorf("the node has %q", got)
	}
	if it, _ := state.GetItem(r.M, alice, "n", "c"); it.Author != carol.String() {
		t.Errorf("the author is %q", it.Author)
	}
	// named publishers do as the user does, in the room that all others have
	r.Must(state.AffiliateEntry(alice, "n", dave, "publisher"), put(dave, "e", "1"), take(dave, "b"), put(dave, "c", "1"))
	r.Must(config.SetEntry("pubsub.max_contributed_bytes", "1000", 0))
	r.Refused(put(dave, "f", strings.Repeat("a", 2000)), fault.TooLarge)
	r.Must(state.PublishEntry(alice, "n", nil, item("g", strings.Repeat("a", 2000))))
	if got := ids(r, "n"); got != "g c e d" {
		t.Errorf("the node has %q", got)
	}
	r.Must(config.SetEntry("pubsub.max_contributed_bytes", "0", 0))
	r.Refused(put(dave, "f", ""), fault.TooLarge)
	r.Must(state.PurgeEntry(alice, "n"))
	for key := range r.Store.Rows() {
		if strings.HasPrefix(key, "pubsub.contributed") {
			t.Errorf("row left: %q", key)
		}
	}
	r.Verify()
}

// TestOlderVersion: as long as nodes of version 3 may be there, nobody but the user publishes, and refusals say what theirs do.
func TestOlderVersion(t *testing.T) {
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(state.DeleteUser), state.Module(), state.LaterModule())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", CACert: []byte("x"), Version: 3, Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}))
	r.Must(config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: alice.String()}), state.CreateEntry(alice, "n", nil))
	model := func(v string) *log.Entry {
		return state.ConfigureEntry(alice, "n", []state.Given{option(state.PublishModel, v)})
	}
	for _, tt := range []struct {
		entry *log.Entry
		want  string
	}{
		{model("open"), "the option pubsub#publish_model must be one of publishers"},
		{state.AffiliateEntry(alice, "n", bob, "publisher"), "the affiliation must be member, outcast or none"},
	} {
		if err := r.Apply(tt.entry)[0].Err; err == nil || !strings.HasSuffix(err.Error(), tt.want) {
			t.Errorf("refused with %v", err)
		}
	}
	r.Must(model("publishers"))
	r.Refused(state.SubscribeWithEntry(alice, "n", bob, "subscribed", nil), fault.NotSupported)
	r.Must(cluster.VersionEntry(4), model("open"), state.AffiliateEntry(alice, "n", bob, "publisher"))
}

// TestSubscriptionOptions: they are kept, change one by one, and a subscription ends when they say so.
func TestSubscriptionOptions(t *testing.T) {
	r := rig(t)
	phone, now := bob.WithResource("phone"), time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
	r.Must(state.CreateEntry(alice, "n", nil))
	change := func(options ...state.Given) *log.Entry {
		return state.SubscribeWithEntry(alice, "n", phone, "", options)
	}
	got := func() state.Config { return state.GetPerson(r.M, alice, "n", bob).Subscriptions[0].Options }
	r.Refused(change(option(state.Deliver, "0")), fault.NotFound)
	r.Must(state.SubscribeWithEntry(alice, "n", phone, "pending", []state.Given{option(state.ShowValues, "away", "online"), option(state.Expire, "2099-12-31T23:00:00-01:00")}))
	r.Must(change(option(state.Deliver, "0")), state.SubscribeEntry(alice, "n", phone, "subscribed"))
	if c := got(); c.Is(state.Deliver) || c.Get(state.ShowValues) != "online away" || c.Get(state.Expire) != "2100-01-01T00:00:00Z" {
		t.Errorf("the options are %v", c)
	}
	for name, o := range map[string]state.Given{
		"no time": option(state.Expire, "soon"), "a time that is over": option(state.Expire, "1999-12-31T23:59:59Z"),
		"no state": option(state.ShowValues, "asleep"), "no switch": option(state.Deliver, "maybe"), "a node's": option(state.MaxItems, "1"),
	} {
		t.Run(name, func(t *testing.T) { r.Refused(change(o), fault.NotAcceptable) })
	}
	if all := state.Lapsed(r.M, now.Add(-time.Second), 10); len(all) != 0 {
		t.Errorf("over too early: %v", all)
	}
	over := state.Lapsed(r.M, now, 10)
	if len(over) != 1 || over[0] != (state.Lease{User: alice, Node: "n", JID: phone, End: "2100-01-01T00:00:00Z"}) {
		t.Fatalf("over are %v", over)
	}
	r.Must(change(option(state.Expire, "presence")), state.LapseEntry(over)) // renewed meanwhile
	over = state.Temporary(r.M, phone)
	if len(over) != 1 || len(state.Temporary(r.M, alice)) != 0 || len(state.Temporary(r.M, jid.JID{})) != 1 || len(state.Lapsed(r.M, now, 10)) != 0 {
		t.Fatalf("temporary are %v", over)
	}
	r.Must(state.LapseEntry(over), state.LapseEntry(over))
	if all := state.Listed(r.M, alice, "n"); len(all) != 0 {
		t.Errorf("listed are %v", all)
	}
	for key := range r.Store.Rows() {
		if strings.HasPrefix(key, "pubsub.leases") {
			t.Errorf("row left: %q", key)
		}
	}
	r.Verify()
}

// TestDeletedUserLeavesNoTrace: also not in the nodes of others, where the next user of that name would be let in.
func TestDeletedUserLeavesNoTrace(t *testing.T) {
	r := rig(t)
	r.Must(state.PublishEntry(alice, "n", nil, item("a", "")), state.AffiliateEntry(alice, "n", bob, "member"), state.RetractEntry(alice, "n", true, "a"))
	r.Must(state.CreateEntry(bob, "m", nil), state.AffiliateEntry(bob, "m", alice, "member"), state.SubscribeEntry(bob, "m", alice.WithResource("x"), "subscribed"))
	open, lease := []state.Given{option(state.PublishModel, "open"), option(state.MaxItems, "max")}, []state.Given{option(state.Expire, "presence")}
	for _, pair := range [][2]jid.JID{{alice, bob}, {bob, alice}} {
		r.Must(state.PublishEntry(pair[0], "o", open, item("own", "")), state.ContributeEntry(pair[0], "o", pair[1], nil, []state.Item{item("a", "b")}, false),
			state.SubscribeWithEntry(pair[0], "o", pair[1], "subscribed", lease))
	}
	r.Must(user.EraseEntry(alice.String()))
	for key, value := range r.Store.Rows() {
		if strings.HasPrefix(key, "pubsub.") && strings.Contains(key+value, "alice") {
			t.Errorf("row left: %q", key)
		}
	}
	if _, ok := state.GetNode(r.M, bob, "m"); !ok {
		t.Error("bob's node is gone too")
	}
	if n, _ := state.GetNode(r.M, bob, "o"); n.Items != 1 {
		t.Errorf("bob's other node has %d items", n.Items)
	}
	r.Must(user.EraseEntry(bob.String()))
	for key := range r.Store.Rows() {
		if strings.HasPrefix(key, "pubsub.") {
			t.Errorf("row left: %q", key)
		}
	}
	r.Verify()
}

func TestPeople(t *testing.T) {
	r := rig(t)
	phone := bob.WithResource("phone")
	r.Must(state.CreateEntry(alice, "n", nil), state.AffiliateEntry(alice, "n", bob, "member"), state.SubscribeEntry(alice, "n", phone, "pending"))
	p := state.GetPerson(r.M, alice, "n", phone)
	if p.Affiliation != "member" || len(p.Subscriptions) != 1 || p.Subscriptions[0].JID != phone || !p.Subscriptions[0].Pending {
		t.Errorf("got %+v", p)
	}
	r.Must(state.SubscribeEntry(alice, "n", phone, "subscribed"), state.AffiliateEntry(alice, "n", bob, "none"))
	if all := state.Listed(r.M, alice, "n"); len(all) != 1 || all[0].Affiliation != "none" || all[0].Subscriptions[0].Pending {
		t.Errorf("got %+v", all)
	}
	r.Must(state.SubscribeEntry(alice, "n", phone, "none"))
	if all := state.Listed(r.M, alice, "n"); len(all) != 0 {
		t.Errorf("got %+v", all)
	}
}

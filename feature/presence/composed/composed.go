// Package composed computes a user's composed presence from XMPP clients, phones, calendars, API clients and manual
// overrides. The SIP edge publishes phone presence through it and sends the result to phones.
//
// Phone publications are router soft state, which every node holds, so any node can compose. Only the user's home node
// publishes the result to XMPP clients, as an additional presence of the account, and only if it adds information to
// the clients' own presence.
//
// Invariants: presence is unchanged for a user without a phone, meeting or override; no publication outlives its
// expiry; a node failure is invisible to watchers.
//
// Scenario tests are in feature/presence/composed/testdata, cmd/internal/scenarios/composed_presence_test.go,
// cmd/internal/scenarios/sip_test.go and cmd/internal/scenarios/sip_lines_test.go.
package composed

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/feature/contacts/blocking/reach"
	blocking "muster/feature/contacts/blocking/state"
	rosterstate "muster/feature/contacts/roster/state"
	company "muster/feature/identity/groups/state"
	"muster/feature/presence/absence"
	"muster/feature/presence/choices"
	"muster/feature/presence/endtime"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/process/panics"
	"muster/internal/sip/pidf"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/session"
	"muster/router/stanza"
)

// Resource is the account's own beside those of its clients.
const Resource = "Status"

var (
	setOrder = config.String("presence.order", defaultOrder, checkOrder, config.Cluster,
		"Presence states in order of priority. If a user's clients, phones, calendar or a manual override disagree, contacts see the first state that applies. Omitted states are ignored. override: the state set with muster presence override. idle: a client is online but inactive. phone: a phone is registered but not in use.").List(config.Spaces)
	setEndpoints = config.Enum("presence.endpoints", byState, places(), config.Cluster,
		"Priority of presence set by API clients (muster endpoint set) against a user's clients, phones and calendar. by-state: the published state is ranked by presence.order like any other. last: used only if nothing else applies. Any other value: ranked just above that entry of presence.order. For example, override wins even over an administrator's manual override, and phone wins only over a registered phone that is not in use.")
	setShow = config.Enum("presence.engaged", "dnd", []string{"dnd", "away", "xa"}, config.Cluster,
		"XMPP show value for a user who is on the phone, in a meeting or busy: dnd (do not disturb), away or xa (extended away). Most clients display \"dnd\" as busy; some hide \"away\" if another client is available.")
)

// Feature composes presence.
type Feature struct {
	router  *router.Router
	stopped atomic.Bool
	inputs  remembered
	peers   Peers
	readers readerIndex
	derived Derived

	absences *absence.Feature
	choices  choices.Store
	delivery Delivery
	namer    ClientNamer // nil without a node

	mu       sync.Mutex
	changed  map[jid.JID]bool // users to look at again
	working  bool
	watchers []func(jid.JID)
	wanted   []func(jid.JID) bool
	contacts []func(jid.JID) // are told of users whose contacts have changed
}

// New returns the feature.
func New(absences *absence.Feature, store choices.Store) *Feature {
	f := &Feature{absences: absences, choices: store, changed: map[jid.JID]bool{}, inputs: remembered{seed: maphash.MakeSeed()}}
	absences.UseCalendar(f)
	absences.Watch(f.look)
	return f
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	f.namer = router.Part[ClientNamer](reg.Env())
	reg.OnRow(func(c presencestore.Change) {
		if f.router.Soft().Online(c.User) || len(f.readers.of(c.User)) > 0 || f.concernsPhone(c) || f.isWanted(c.User) || f.absences.Declared(c.User).Declared || f.mayYield(c.User) {
			f.look(c.User)
		}
	})
	f.router.Soft().OnChange(f.inputChanged)
	f.choices.Watch(reg, func(u jid.JID) {
		if f.mayYield(u) {
			f.look(u)
		}
	})
	reg.OnRehome(f.lookAtAll)
	reg.OnStop(func(context.Context) { f.stopped.Store(true) })
	reg.Watch(config.SettingTable, func(c fsm.Change) {
		f.lookAtAll()
		if config.SettingTable.KeyOf(c).Name == reach.AutoApprove.Name() {
			f.lookAtWatched()
		}
	})
	reg.Watch(rosterstate.Rosters, f.rosterChanged)
	reg.Watch(company.Rosters, f.groupChanged)
	reg.Watch(blocking.PrivacyTable, f.rulesChanged)
	reg.Watch(blocking.Lists, f.rulesChanged)
	reg.OnWalls(f.wallsChanged)
	reg.OnRevoke(f.revoked)
	reg.OnCall(askPublish, router.Immediately(f.published))
	return nil
}

// Watch registers fn to be told, on every node, of users whose composed presence may have changed. Call it before the router starts.
// Users who have only XMPP clients and no SIP subscriptions are skipped unless wanted, which must not block, reports true.
func (f *Feature) Watch(fn func(user jid.JID), wanted func(user jid.JID) bool) {
	f.watchers, f.wanted = append(f.watchers, fn), append(f.wanted, wanted)
}

// mayYield reports whether a client's Do not disturb may have to be overruled, or no longer.
func (f *Feature) mayYield(u jid.JID) bool {
	store := f.router.PresenceStore()
	heads := store.Heads(u)
	if slices.ContainsFunc(heads, func(row presencestore.Row) bool { return row.Resource == Resource }) {
		return true
	}

	hasDND := func(row presencestore.Row) bool { return bytes.Contains(row.Presence, []byte(">dnd<")) }
	return len(heads) > 1 && slices.ContainsFunc(store.Rows(u), hasDND)
}

func (f *Feature) isWanted(u jid.JID) bool {
	return slices.ContainsFunc(f.wanted, func(wanted func(jid.JID) bool) bool { return wanted(u) })
}

// look has a user looked at soon. It runs on the stores' side, which must not wait.
func (f *Feature) look(u jid.JID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.changed[u] = true
	if !f.working {
		f.working = true
		go f.work()
	}
}

// Changed tells the subscribers of a peer's user or a derived account to look again. It does not block.
func (f *Feature) Changed(u jid.JID) { f.look(u) }

// lookAtAll follows a change of homes or rules.
func (f *Feature) lookAtAll() {
	f.eachInput(func(row presencestore.Row) { f.look(row.User) })
	for account := range f.derived.Accounts() {
		f.look(account)
	}
	for _, u := range f.absences.Absent() {
		f.look(u)
	}
	for _, r := range f.readers.list() {
		r.again()
	}
}

func (f *Feature) eachInput(fn func(presencestore.Row)) {
	for _, n := range cluster.Nodes(f.router.State()) {
		f.router.Soft().Each(n.ID, func(row presencestore.Row) bool {
			if strings.HasPrefix(row.Resource, inputPrefix) {
				fn(row)
			}
			return true
		})
	}
}

// work looks at users until none is left.
func (f *Feature) work() {
	for {
		f.mu.Lock()
		all := f.changed
		f.changed = map[jid.JID]bool{}
		f.working = len(all) > 0
		f.mu.Unlock()
		if len(all) == 0 {
			return
		}
		for u := range all {
			f.follow(u)
		}
	}
}

// follow does what a change of a user's presence asks for.
func (f *Feature) follow(u jid.JID) {
	defer panics.Recover(f.router.Logger(), "composed_panicked", nil, "user", u)
	f.show(u)
	for _, fn := range f.watchers {
		fn(u)
	}
	for _, r := range f.readers.of(u) {
		r.changed(u)
	}
}

// inputPrefix begins the resources of inputs among the soft state.
const inputPrefix = "input/"

// record is an input as the soft state keeps it.
type record struct {
	Kind  Kind      `json:"kind"`
	Name  string    `json:"name,omitempty"`
	State State     `json:"state"`
	Note  string    `json:"note,omitempty"`
	Since time.Time `json:"since"`
	Ends  time.Time `json:"ends,omitzero"` // the stated end, which a lease is not
	Tag   string    `json:"tag,omitempty"` // of the last publication
	Rings bool      `json:"rings,omitempty"`
	Of    string    `json:"of,omitempty"`    // which phone of which publisher it is; "": not known
	Grant string    `json:"grant,omitempty"` // see pidf.Document.Grant

	// OutOfOffice replaces State, which then holds its rank for nodes of releases that lack this state.
	OutOfOffice bool `json:"out_of_office,omitempty"`
}

func (r record) state() State {
	if r.OutOfOffice {
		return OutOfOffice
	}
	return r.State
}

// Inputs returns all that is known of a user.
func (f *Feature) Inputs(u jid.JID) []Input {
	return f.inputsOf(u, f.router.PresenceStore().Rows(u), true)
}

// inputsOf returns the inputs of some sessions, and with account those that belong to no session.
func (f *Feature) inputsOf(u jid.JID, rows []presencestore.Row, account bool) []Input {
	if in, derived := f.derived.Input(u); derived && account {
		return []Input{in}
	}

	var all []Input
	for _, row := range rows {
		if row.Session != 0 {
			in := clientInput(row)
			in.Yields = in.Yields || f.predatesChoice(u, in)
			all = append(all, in)
		}
	}
	for _, row := range f.router.Soft().RowsOf(u, inputPrefix) {
		if in, ok := f.readInput(row); ok && account {
			all = append(all, Input{Kind: in.Kind, Name: in.Name, State: in.state(), Note: in.Note, Since: in.Since, Until: in.Ends, Rings: in.Rings})
		}
	}
	if !f.router.Live().Bool(endtime.Published) {
		for i := range all {
			all[i].Until = time.Time{}
		}
	}
	if a := f.absences.Declared(u); a.Declared && account {
		all = append(all, Input{Kind: Absence, State: OutOfOffice, Note: a.Text, Until: a.Until})
	}

	slices.SortStableFunc(all, func(a, b Input) int {
		return cmp.Or(strings.Compare(string(a.Kind), string(b.Kind)), strings.Compare(a.Name, b.Name), b.Since.Compare(a.Since))
	})
	return all
}

// predatesChoice reports whether the user has chosen Available or Away after setting a client's Do not disturb.
func (f *Feature) predatesChoice(u jid.JID, in Input) bool {
	if in.Kind != Client || in.State != DoNotDisturb {
		return false
	}

	status := f.choices.StatusOf(f.router.State(), u)
	contradicts := status.Show == choices.Available || status.Show == "away"
	return contradicts && status.Lasts(time.Now()) && status.Published.After(in.Since)
}

func (f *Feature) readInput(row presencestore.Row) (in record, ok bool) {
	if !strings.HasPrefix(row.Resource, inputPrefix) {
		return in, false
	}
	return f.inputs.read(row.Presence)
}

// clientInput reads what a client says of its user.
func clientInput(row presencestore.Row) Input {
	in := Input{Kind: Client, Name: row.Resource, State: Available, Since: row.Since, Priority: row.Priority}
	if isPhoneResource(row.Resource) {
		in.Kind = Phone
	}
	p, err := stanza.ParsePacket(row.Presence)
	if err != nil {
		return in
	}
	text := func(local string) string {
		c, ok := p.Child(stanza.NSClient, local)
		if !ok {
			return ""
		}
		return strings.TrimSpace(p.Element(c).Text())
	}
	in.Note, in.Until = text("status"), endtime.Of(p)
	switch text("show") {
	case "dnd":
		in.State = DoNotDisturb
		in.Yields = p.Has(session.NSDisconnected, "disconnected")
	case "away", "xa":
		in.State, in.Idle = Away, p.Has(nsIdle, "idle")
	}
	return in
}

const nsIdle = "urn:xmpp:idle:1" // XEP-0319

// Of returns a user's composed presence.
func (f *Feature) Of(u jid.JID) Presence {
	return f.Compose(f.Inputs(u))
}

// DoNotDisturb reports whether that is a user's composed state.
func (f *Feature) DoNotDisturb(u jid.JID) bool { return f.Of(u).State == DoNotDisturb }

// Compose returns the presence that a user's inputs result in.
func (f *Feature) Compose(inputs []Input) Presence {
	if len(inputs) == 1 && inputs[0].Kind == Duty {
		return composeDerived(&inputs[0])
	}

	alone := f.router.Live().Bool(setMeetingAlone)
	now := compose(withoutOutranked(counting(inputs, alone)), f.router.Live().String(setOrder), f.router.Live().String(setEndpoints))
	if now.By == nil && !alone && slices.ContainsFunc(inputs, func(in Input) bool { return in.Kind == Calendar }) {
		now.Why += ", and a meeting alone is not shown (presence.meeting_alone)"
	}
	return now
}

// Document returns a user's composed presence as SIP has it, with a tuple for each client, phone and call.
func (f *Feature) Document(u jid.JID) *pidf.Document { return f.document(u, f.Inputs(u)) }

func (f *Feature) document(u jid.JID, inputs []Input) *pidf.Document {
	now := f.Compose(inputs)
	d := &pidf.Document{Entity: "sip:" + u.String(), Activities: activities[now.State], Note: now.Note, Until: now.Until}
	if i := slices.IndexFunc(inputs, func(in Input) bool { return in.Kind == Absence }); i >= 0 && now.By == nil {
		d.Note = inputs[i].Note
	}
	if d.Note == "" && len(d.Activities) > 0 {
		d.Note = labels[now.State]
	}
	last, same := "", 1
	for _, in := range inputs {
		if in.Kind != Client && in.Kind != Phone && in.Kind != Call { // those are no way to reach somebody
			continue
		}
		id := string(in.Kind) + "-" + xmlID(in.Name)
		if same++; id != last { // one line may publish more than once, and ids are of one tuple
			last, same = id, 1
		} else {
			id = fmt.Sprintf("%s-%d", id, same)
		}
		doing := activities[in.State]
		if in.Rings {
			doing = append(slices.Clone(doing), ringing)
		}
		d.Tuples = append(d.Tuples, pidf.Tuple{ID: id, Open: in.State != Offline, Activities: doing, Since: in.Since})
	}
	if i := slices.IndexFunc(d.Tuples, func(t pidf.Tuple) bool { return t.Open }); i > 0 { // many phones read only the first
		d.Tuples[0], d.Tuples[i] = d.Tuples[i], d.Tuples[0]
	}
	if len(d.Tuples) == 0 {
		d.Tuples = []pidf.Tuple{{ID: "account", Open: now.State != Offline, Activities: activities[now.State]}}
	}
	return d
}

// xmlID makes a name one that an id may be.
func xmlID(name string) string {
	return strings.Map(func(r rune) rune {
		if r < '-' || r > 'z' || strings.ContainsRune("/:;<=>?@[\\]^`", r) {
			return '_'
		}
		return r
	}, name)
}

// lookAgain is how long a node that is cut off waits before it looks at a user again.
const lookAgain = time.Second

// show publishes a user's composed presence to XMPP clients, if this node is
// the user's home and the clients do not say it themselves.
func (f *Feature) show(u jid.JID) {
	if isolated, _ := f.router.Isolated(); isolated {
		if !f.stopped.Load() {
			time.AfterFunc(lookAgain, func() { f.look(u) }) // nothing else tells when that is over
		}
		return
	}
	home, ok := f.router.HomeOf(u)
	if !ok || home.Node != f.router.Node() {
		return
	}
	store := f.router.PresenceStore()
	have, shown := store.Row(u, Resource)
	if shown && have.Session != 0 {
		return // a client that calls itself so
	}
	want := f.stanza(u)
	switch {
	case want == nil && !shown:
	case want == nil:
		if have.Node != f.router.Node() {
			_, _ = store.Put(have) // the home that had it is gone: only its own rows can a node remove
		}
		store.Delete(u, Resource, 0, nil, "")
	case !shown || string(have.Presence) != string(want) || have.Node != f.router.Node():
		_, _ = store.Put(presencestore.Row{User: u, Resource: Resource, Priority: priority, Since: time.Now(), Lingers: true, Presence: want}) // it is small
	}
}

// priority makes clients that show the strongest of several resources show this one. No message comes to it: it is no session.
const priority = 127

// stanza returns the presence that XMPP clients are shown beside that of the user's clients; nil: they say it all.
func (f *Feature) stanza(u jid.JID) []byte {
	concealed := reach.HasConcealedSession(f.router.PresenceStore().Rows(u))
	inputs := f.Inputs(u)
	now := f.Compose(inputs)
	if now.By == nil || now.By.Kind == Phone && now.State == Available || !f.has(u) {
		return nil
	}
	outvoted := now.State != DoNotDisturb && slices.ContainsFunc(inputs, func(in Input) bool { return in.Yields })
	if now.By.Kind == Client && !outvoted && (now.State == Available || len(f.PhoneNodes(u)) == 0) { // else contacts would see the phone's "available"
		return nil
	}
	if now.By.Kind == Endpoint && now.Note == "" && now.Until.IsZero() && slices.ContainsFunc(inputs, func(in Input) bool { return in.Kind == Client && !in.Idle && in.State == now.State }) {
		return nil
	}

	inner := f.children(now, f.noticeWith(u, now))
	if concealed || reach.HasConcealedSession(f.router.PresenceStore().Rows(u)) { // before or after the inputs were read
		inner = append(inner, presencestore.Tag(reach.Tag{Conceals: true}.String()).XML()...)
	}
	return stanza.WithInner(stanza.KindPresence, "", "", u.WithResource(Resource), jid.JID{}, inner).AppendTo(nil)
}

// children returns the child elements of the XMPP presence for a state.
func (f *Feature) children(now Presence, notice absence.Notice) []byte {
	show := f.router.Live().String(setShow)
	switch now.State {
	case DoNotDisturb:
		show = "dnd"
	case Away:
		show = "away"
	case OutOfOffice:
		show = "xa"
	case Available:
		show = ""
	}
	b := stanza.NewBuilder("")
	if show != "" {
		b.TextElement("show", "", show)
	}
	if notice.Text != "" {
		b.Raw(notice.Children())
	} else {
		b.TextElement("status", "", cmp.Or(now.Note, labels[now.State])).Raw(endtime.Element(now.Until))
	}
	b.TextElement("priority", "", "127")
	return b.Bytes()
}

// Contacts returns a user's contacts by address, with the names that the user gave them.
func (f *Feature) Contacts(u jid.JID) (all []jid.JID, names []string) {
	for _, i := range rosterstate.Items(f.router.State(), u) {
		all, names = append(all, i.Contact), append(names, i.Name)
	}
	return all, names
}

// WatchContacts registers fn to be told of users whose contacts, or what they may see of them, have changed. Call it before the router starts.
func (f *Feature) WatchContacts(fn func(u jid.JID)) { f.contacts = append(f.contacts, fn) }

func (f *Feature) tellContacts(u jid.JID) {
	for _, fn := range f.contacts {
		fn(u)
	}
}

func (f *Feature) rosterChanged(c fsm.Change) {
	u, before, after, ok := rosterstate.DecodeChange(c)
	if !ok {
		return
	}
	f.tellContacts(u)
	f.lookIfWatched(u) // privacy lists may name roster groups
	if before != nil {
		f.tellContacts(before.Contact) // it may see the user now, or no longer
	} else if after != nil {
		f.tellContacts(after.Contact)
	}
}

func (f *Feature) groupChanged(c fsm.Change) {
	if group, ok := company.DecodeChange(c); ok {
		group.Each(func(watcher jid.JID, _ []jid.JID) { f.tellContacts(watcher) })
	}
}

// has reports whether a user may have presence.
func (f *Feature) has(u jid.JID) bool {
	account, ok := user.Get(f.router.State(), u.String())
	return ok && account.Presence
}

package composed

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/feature/identity/dialplan"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/internal/sip/pidf"
	"muster/router"
	"muster/router/presencestore"
)

// maxInputs bounds what is published for one user: a line each on a shared desk, and some soft phones.
const maxInputs = 32

const askPublish rpc.Actor[change, rpc.None] = "composed.publish"

// change is what a user's home is asked to do. Whoever asks has chosen id and tag, so that it may be asked twice.
type change struct {
	ID     string    `json:"id"`
	If     string    `json:"if,omitempty"` // the tag that the publication must have; "": it is new
	Keep   bool      `json:"keep,omitempty"`
	Known  bool      `json:"known,omitempty"` // it is a mistake if there is nothing to keep
	Input  record    `json:"input"`
	Until  time.Time `json:"until"`
	Remove bool      `json:"remove,omitempty"`
}

// People returns the users of whom an address tells: the user's own, or of a line or device of the call manager those who
// have it there. None: nobody is known by it.
func (f *Feature) People(address jid.JID) []jid.JID {
	if address = address.Bare(); f.router.IsUser(address) {
		return []jid.JID{address}
	}
	return dialplan.Of(f.router.State()).Users(address.Local)
}

// Publish takes in what a phone says of a user, or of all who have the line or
// device that u names (RFC 3903). tag is that of an
// earlier publication, which d replaces, or without d only prolongs; "" for a
// first one. It ends after expires; 0 ends it now. The new tag names the user's
// home node. Faults: Stale for an unknown tag, NotFound for an unknown user,
// Forbidden for one without presence, TooLarge for too many publications.
func (f *Feature) Publish(ctx context.Context, u jid.JID, tag string, d *pidf.Document, expires time.Duration) (newTag string, err error) {
	c := change{ID: rand.Text(), If: tag, Keep: d == nil, Until: time.Now().Add(expires), Remove: expires == 0}
	if tag != "" {
		parts := strings.Split(tag, ".")
		if len(parts) != 3 {
			return "", errStale(u)
		}
		c.ID = parts[1]
	}
	people := f.People(u)
	if len(people) == 0 {
		return "", fault.New(fault.NotFound, "presence.publish", u.String(), "no user has the JID, line or device "+u.String())
	}
	home, _ := f.router.HomeOf(people[0])
	newTag = fmt.Sprintf("%d.%s.%s", home.Node, c.ID, rand.Text()[:8])
	if d != nil {
		c.Input = phoneInput(d)
	}
	c.Input.Tag = newTag
	return newTag, f.publish(ctx, people, c)
}

// publish makes one change for all of whom a phone tells. Who has no presence is left out, if others have.
func (f *Feature) publish(ctx context.Context, people []jid.JID, c change) error {
	var refused error
	var taken []jid.JID
	for i, u := range people {
		err := f.ask(ctx, u, c)
		switch {
		case err == nil:
			taken = append(taken, u)
		case fault.Is(err, fault.Forbidden):
			refused = err
		default: // who shares the line has changed: the phone publishes anew, and nothing of this is left
			for _, other := range taken {
				_ = f.ask(ctx, other, change{ID: c.ID, If: c.Input.Tag, Remove: true}) // else it ends with its time
			}
			for _, other := range people[i+1:] {
				_ = f.ask(ctx, other, change{ID: c.ID, If: c.If, Remove: true})
			}
			return err
		}
	}
	if len(taken) > 0 {
		return nil
	}
	return refused
}

// Report takes in what somebody says of a user's phones who was asked for them:
// a call manager. It replaces what the same source said before, and ends after
// expires; 0 ends it now. Without d, what was said last ends then. Faults: as Publish.
func (f *Feature) Report(ctx context.Context, u jid.JID, source string, d *pidf.Document, expires time.Duration) error {
	c := change{ID: source, Keep: d == nil, Until: time.Now().Add(expires), Remove: expires == 0}
	if d != nil {
		c.Input = phoneInput(d)
	}
	return f.ask(ctx, u, c)
}

func errStale(u jid.JID) error {
	return fault.New(fault.Stale, "presence.publish", u.String(), "the publication has expired; publish the full state again")
}

// phoneInput is what a document says of somebody, as one input.
func phoneInput(d *pidf.Document) record {
	in := record{Kind: Phone, Name: d.Entity, Note: d.Note, Since: time.Now(), Grant: d.Grant}
	all, open := slices.Clone(d.Activities), len(d.Tuples) == 0
	for _, t := range d.Tuples {
		all, open = append(all, t.Activities...), open || t.Open
		in.Note = cmp.Or(in.Note, t.Note)
	}
	if len(d.Tuples) > 0 && d.Tuples[0].Contact != "" {
		in.Name = d.Tuples[0].Contact
	}
	_, in.Name, _ = strings.Cut(":"+in.Name, ":") // the scheme says nothing to people
	in.Name = strings.TrimPrefix(strings.TrimPrefix(in.Name, "sips:"), "sip:")
	in.Name = strings.TrimPrefix(in.Name, "pres:")
	in.State, in.Rings, in.Of = stateOf(open, all), slices.Contains(all, ringing), phoneOf(d)
	return in
}

// phoneOf identifies what a publication describes. Entity tags identify publications, but a publisher that restarts
// loses them: its initial PUBLISH then replaces the publications whose identity starts with its own.
//
// A line is identified by its contact. Tuple IDs are unique only within a document (RFC 3863 section 4.1.2) and serve
// only if there is no contact. Proxies publish each call separately, so dialog IDs are a suffix; a document without
// dialogs replaces all calls of the line.
func phoneOf(d *pidf.Document) string {
	if d.Publisher == "" {
		return ""
	}
	user := func(uri string) string { // each CUCM node puts its own address after the @
		name, _, _ := strings.Cut(uri, "@")
		return name
	}
	var lines []string
	for _, t := range d.Tuples {
		lines = append(lines, cmp.Or(user(t.Contact), t.ID))
	}
	line := hashOfSet(d.Publisher+"\x00"+user(d.Entity)+"\x00"+strconv.FormatBool(d.DialogInfo), lines)
	if len(d.Dialogs) == 0 {
		return line
	}
	return line + hashOfSet("", d.Dialogs)
}

func hashOfSet(prefix string, set []string) string {
	sum := sha256.Sum256([]byte(prefix + "\x00" + strings.Join(slices.Compact(slices.Sorted(slices.Values(set))), "\x00")))
	return hex.EncodeToString(sum[:8])
}

// ask has a user's home make a change.
func (f *Feature) ask(ctx context.Context, u jid.JID, c change) error {
	c.Input.State, c.Input.OutOfOffice = rank(c.Input.Kind, c.Input.State), c.Input.state() == OutOfOffice
	_, err := f.router.Call(ctx, u, askPublish, c)
	return err
}

// published makes a change in the user's actor.
func (f *Feature) published(c *router.Ctx, ch change) (rpc.None, error) {
	return rpc.None{}, f.write(c.User(), ch)
}

func (f *Feature) write(u jid.JID, c change) error {
	store, resource := f.router.Soft(), inputPrefix+c.ID
	row, ok := store.Row(u, resource)
	have, _ := f.readInput(row)
	switch {
	case user.IsDuty(f.router.State(), u.String()):
		return fault.New(fault.Forbidden, "presence.publish", u.String(), u.String()+" is a duty, whose presence is that of its holders")
	case !f.has(u) && !(ok && c.Remove): // what was published before presence was disabled can still be withdrawn
		return fault.New(fault.Forbidden, "presence.publish", u.String(), u.String()+" has no presence here: presence is disabled for this user, or the user does not exist")
	case ok && have.Tag == c.Input.Tag && c.Input.Tag != "": // asked twice
		return nil
	case c.If != "" && (!ok || have.Tag != c.If):
		return errStale(u)
	case !ok && c.Known:
		return fault.New(fault.NotFound, "presence.publish", u.String(), "there is no publication to refresh; publish the full presence state again")
	case !ok && c.Keep: // there is nothing to prolong
		return nil
	case !ok && !c.Remove && f.count(u, c.Input.Of) >= maxInputs && !f.evictClosed(u):
		return fault.New(fault.TooLarge, "presence.publish", u.String(), "too many phones and API clients publish presence for "+u.String()+"; stop one of these presence sources")
	}
	if c.Keep {
		have.Tag, c.Input = c.Input.Tag, have
		c.Input.Tag = have.Tag
	}
	if c.Input.Kind == Endpoint && !c.Input.Ends.IsZero() && c.Input.Ends.Before(c.Until) {
		c.Until = c.Input.Ends
	}
	if c.Remove {
		if ok {
			f.remove(row)
		}
		return nil
	}
	value, err := json.Marshal(c.Input)
	if err != nil {
		return fault.Wrap(err, fault.Internal, "presence.publish", u.String())
	}
	if _, err = store.Put(presencestore.Row{User: u, Resource: resource, Session: number(c.ID), Since: c.Until, Lingers: true, Presence: value}); err != nil {
		return err
	}
	if !ok && c.Input.Of != "" { // its publisher has begun anew: what it said before that, it will neither change nor end
		for _, old := range store.RowsOf(u, inputPrefix) {
			if in, readable := f.readInput(old); readable && strings.HasPrefix(in.Of, c.Input.Of) && old.Resource != resource {
				f.remove(old)
			}
		}
	}
	return nil
}

// remove takes an input away, whichever node wrote it.
func (f *Feature) remove(row presencestore.Row) {
	store := f.router.Soft()
	if row.Node != f.router.Node() {
		_, _ = store.Put(row) // only its own rows can a node remove
	}
	store.Delete(row.User, row.Resource, row.Session, nil, "")
}

// evictClosed removes one publication that has no effect on presence, such as an ended call, and reports whether there was one.
func (f *Feature) evictClosed(u jid.JID) bool {
	for _, row := range f.router.Soft().RowsOf(u, inputPrefix) {
		if in, ok := f.readInput(row); ok && in.Kind == Phone && in.State == Offline && in.Tag != "" {
			f.remove(row)
			return true
		}
	}
	return false
}

// count returns how many inputs a user has, but for those of one phone.
func (f *Feature) count(u jid.JID, but string) int {
	n := 0
	for _, row := range f.router.Soft().RowsOf(u, inputPrefix) {
		if in, ok := f.readInput(row); ok && (but == "" || !strings.HasPrefix(in.Of, but)) {
			n++
		}
	}
	return n
}

// number makes an id one that the soft state knows a row by when another node takes it over.
func number(id string) uint64 {
	n, _ := strconv.ParseUint(hex.EncodeToString([]byte((id + "........")[:8])), 16, 64) // 16 digits are one
	return n
}

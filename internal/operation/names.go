package operation

import (
	"context"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"muster/internal/fault"
	"muster/internal/jid"
)

// Values of the struct tag `account`, which marks the input fields (string or []string) that name users.
// Only administrators may run a change or a sensitive read on another privileged account.
const (
	targetJID  = ""      // a user
	targetOrIP = "or-ip" // a user or an IP address
	targetAny  = "any"   // a user who needs no protection: the operation cannot affect access to the account

	// targetOrDomain is targetAny, or a domain that is written as "@example.com" or "example.com.".
	targetOrDomain = "or-domain"

	targetRoom = "room" // for the tag `room`
)

// Values of the struct tag `also`, which lists what a field takes besides the name of something that exists.
const (
	alsoRoom      = "room"      // a MUC room
	alsoFormer    = "former"    // the JID of a deleted or renamed user
	alsoFederated = "federated" // a JID outside the cluster, which cannot be verified
	alsoDomain    = "domain"    // a name with a dot and without @, as a domain
	alsoUnknown   = "unknown"   // any name: the operation itself refuses or reports one that matches nothing
	alsoNew       = "new"       // the name of something to create, which is completed but never looked up
)

// Optional methods of an input with names.
type (
	// Lenient is an input whose caller can ask to accept names that match nothing.
	Lenient interface{ AllowsUnknown() bool }
	// Splitter is an input whose lists may have several names in one item.
	Splitter interface{ SplitNames() }
)

// targetField is an input field that names users or rooms.
type targetField struct {
	name  string // in JSON
	index []int
	kind  string
	also  []string
	clear string // the value that is no name, but empties the field
}

func (f targetField) protected() bool        { return f.kind == targetJID || f.kind == targetOrIP }
func (f targetField) takes(also string) bool { return slices.Contains(f.also, also) }
func (f targetField) takesUsers() bool       { return f.kind != targetRoom }
func (f targetField) takesRooms() bool       { return f.kind == targetRoom || f.takes(alsoRoom) }

var targetFields = perType(parseTargets)

func parseTargets(in reflect.Type) (all []targetField) {
	kinds := []string{targetJID, targetOrIP, targetAny, targetOrDomain, targetRoom}
	others := []string{alsoRoom, alsoFormer, alsoFederated, alsoDomain, alsoUnknown, alsoNew}

	for _, declared := range reflect.VisibleFields(in) {
		f, ok := targetOf(declared)
		if !ok {
			continue
		}

		badAlso := slices.ContainsFunc(f.also, func(also string) bool { return !slices.Contains(others, also) })
		isText := declared.Type == reflect.TypeFor[string]() || declared.Type == reflect.TypeFor[[]string]()
		if !slices.Contains(kinds, f.kind) || badAlso || !isText {
			panic("operation: bad account tag on " + declared.Name + " of " + in.String())
		}
		all = append(all, f)
	}
	return all
}

func targetOf(declared reflect.StructField) (f targetField, ok bool) {
	kind, ok := declared.Tag.Lookup("account")
	if _, isRoom := declared.Tag.Lookup("room"); isRoom {
		kind, ok = targetRoom, true
	}

	also := strings.FieldsFunc(declared.Tag.Get("also"), func(r rune) bool { return r == ',' })
	f = targetField{name: fieldName(declared.Tag), index: declared.Index, kind: kind, also: also, clear: declared.Tag.Get("clear")}
	return f, ok
}

// Names returns what the field names: any of "user", "room" and "group". A form suggests such names.
func (f Field) Names() (kinds []string) {
	if _, isGroup := f.Tag().Lookup("group"); isGroup {
		return []string{"group"}
	}

	target, ok := targetOf(f.declared)
	if !ok || target.takes(alsoNew) {
		return nil
	}
	if target.takesUsers() {
		kinds = append(kinds, "user")
	}
	if target.takesRooms() {
		kinds = append(kinds, "room")
	}
	return kinds
}

// resolution is the outcome of resolving the names of an input.
type resolution struct {
	accounts  []jid.JID // to protect
	malformed error     // a name is no JID, but the operation may accept it
	refusal   error     // the first name that matches nothing, or several things
}

// resolveNames rewrites an input's names to canonical JIDs, so that the check, the operation and the audit entry all see
// the same user or room.
func (x *Executor) resolveNames(o Operation, in any) (r resolution) {
	if s, ok := in.(Splitter); ok {
		s.SplitNames()
	}
	lenient, ok := in.(Lenient)
	asked := ok && lenient.AllowsUnknown()

	for _, f := range o.targets {
		for _, v := range texts(reflect.ValueOf(in).Elem().FieldByIndex(f.index)) {
			name, err := x.resolve(o, f, strings.TrimSpace(v.String()), asked)
			if err != nil {
				if r.refusal == nil {
					r.refusal = AtField(f.name, err)
				}
				continue
			}
			v.SetString(name)

			if !f.protected() || name == "" || f.kind == targetOrIP && isIP(name) {
				continue
			}
			if account, ok := canonical(name); ok {
				r.accounts = append(r.accounts, account)
			} else {
				r.malformed = fault.New(fault.BadRequest, o.Name, name, jid.ExplainUser(name))
			}
		}
	}
	return r
}

// resolveLatest is resolveNames again, once this node knows the users and rooms that another has just created.
func (x *Executor) resolveLatest(ctx context.Context, o Operation, in any) resolution {
	if x.Barrier != nil {
		_ = x.Barrier(ctx) // without a quorum, this node's state decides
	}
	return x.resolveNames(o, in)
}

// texts returns a string, or the items of a list.
func texts(v reflect.Value) (all []reflect.Value) {
	if v.Kind() == reflect.String {
		return []reflect.Value{v}
	}
	for _, item := range v.Seq2() {
		all = append(all, item)
	}
	return all
}

func isIP(text string) bool {
	_, err := netip.ParseAddr(text)
	return err == nil
}

// ResolveUser returns the JID that an operation would take a user's name for, whether or not the user exists.
func (x *Executor) ResolveUser(name string) (string, error) {
	return x.resolve(Operation{}, targetField{also: []string{alsoUnknown}}, strings.TrimSpace(name), false)
}

// ResolveParty is ResolveUser for a name that may also be a federated user's.
func (x *Executor) ResolveParty(name string) (string, error) {
	return x.resolve(Operation{}, targetField{also: []string{alsoUnknown, alsoFederated}}, strings.TrimSpace(name), false)
}

// resolve returns the JID that a name stands for. asked: the caller accepts one that matches nothing.
func (x *Executor) resolve(o Operation, f targetField, name string, asked bool) (string, error) {
	if name == "" || name == f.clear || f.kind == targetOrIP && isIP(name) {
		return name, nil
	}

	found := x.matches(f, name)
	if len(found) == 1 {
		takesFederated := asked || f.takes(alsoFederated)
		if j, ok := canonical(name); ok && takesFederated && j.String() != found[0] && x.isRemote(j) {
			return "", fault.New(fault.BadRequest, o.Name, name, textEmailOrFederated.Text(name, found[0]))
		}
		return found[0], nil
	}
	if len(found) > 1 {
		const listed = 5
		choices := strings.Join(found[:min(len(found), listed)], ", ")
		return "", fault.New(fault.BadRequest, o.Name, name, textAmbiguous.Text(name, choices))
	}

	if domain, ok := x.asDomain(f, name, asked); ok {
		return domain, nil
	}

	name = x.complete(f, name)
	j, valid := canonical(name)
	if valid {
		name = j.String()
	}

	// A Custom operation checks its own input.
	unchecked := o.Custom || x.IsUser == nil || asked || f.takes(alsoNew) || f.takes(alsoUnknown)
	if unchecked {
		return name, nil
	}
	return name, x.refuseUnknown(o, f, name)
}

// matches returns the JIDs of the users and rooms that have a name.
func (x *Executor) matches(f targetField, name string) (found []string) {
	if x.IsUser == nil || f.takes(alsoNew) {
		return nil
	}
	if strings.Contains(name, "@") {
		return x.matchesOfAddress(f, name)
	}
	if strings.HasSuffix(name, ".") || x.isDomain(name) {
		return nil
	}

	for _, domain := range x.domainsOf(f) {
		if j, ok := canonical(name + "@" + domain); ok && j.IsBare() && x.exists(f, j) {
			found = append(found, j.String())
		}
	}
	return found
}

// matchesOfAddress takes a JID before an email address. A former user's JID is never another user's email address, or
// repeating a deletion could delete that user too. Neither is an address that ends with a dot.
func (x *Executor) matchesOfAddress(f targetField, name string) (found []string) {
	j, ok := canonical(name)
	if !ok {
		return nil
	}
	if x.exists(f, j.Bare()) {
		return []string{j.String()}
	}

	literal := !j.IsBare() || strings.HasSuffix(name, ".") || x.wasUser(j)
	if literal || !f.takesUsers() || x.ByEmail == nil {
		return nil
	}
	for _, holder := range x.ByEmail(j) {
		found = append(found, holder.String())
	}
	return found
}

// IsRoom reports whether a JID is that of a MUC room of this cluster, or may be one of a peer cluster.
func (x *Executor) IsRoom(j jid.JID) bool {
	_, exists := x.room(j)
	return exists
}

func (x *Executor) exists(f targetField, j jid.JID) bool {
	return f.takesUsers() && x.IsUser(j) || f.takesRooms() && x.IsRoom(j)
}

func (x *Executor) room(j jid.JID) (hosted, exists bool) {
	if x.Room == nil {
		return false, false
	}
	return x.Room(j)
}

func (x *Executor) wasUser(j jid.JID) bool { return x.WasUser != nil && x.WasUser(j) }

func (x *Executor) isRemote(j jid.JID) bool { return x.IsRemote != nil && x.IsRemote(j) }

func (x *Executor) isDomain(name string) bool {
	return x.Domains != nil && slices.Contains(x.Domains(), strings.ToLower(name))
}

// domainsOf returns the domains in which a field's short names are looked up.
func (x *Executor) domainsOf(f targetField) (all []string) {
	if f.takesUsers() && x.Domains != nil {
		all = append(all, x.Domains()...)
	}
	if f.takesRooms() && x.RoomDomains != nil {
		all = append(all, x.RoomDomains()...)
	}
	return all
}

// asDomain returns the domain that a name stands for. A mistyped "first.last" looks like one, so a field whose operation
// would affect the whole domain needs more than a dot.
func (x *Executor) asDomain(f targetField, name string, asked bool) (string, bool) {
	domain, prefixed := strings.CutPrefix(name, "@")
	takesDomains := f.kind == targetOrDomain || f.takes(alsoDomain)
	if !takesDomains || domain == "" || strings.Contains(domain, "@") {
		return "", false
	}

	explicit := prefixed || strings.HasSuffix(domain, ".") || x.isDomain(domain)
	dotSuffices := asked || f.takes(alsoDomain)
	if prefixed && !strings.HasSuffix(domain, ".") {
		domain += "." // so that resolving it again finds no user
	}
	return domain, explicit || dotSuffices && strings.Contains(domain, ".")
}

// complete adds the domain to a short name if the cluster has only one.
func (x *Executor) complete(f targetField, name string) string {
	f.also = nil // a room is the field's second meaning
	return CompleteUser(name, x.domainsOf(f))
}

// refuseUnknown returns the error for a name that matches nothing; nil if the field takes it anyway.
func (x *Executor) refuseUnknown(o Operation, f targetField, name string) error {
	j, valid := canonical(name)
	hosted, _ := x.room(j.Bare())
	canAsk := reflect.PointerTo(o.in).Implements(reflect.TypeFor[Lenient]())

	// Without a route to its domain, a JID is more likely a mistyped email address.
	foreign := valid && !hosted && x.IsLocal != nil && !x.IsLocal(j.Bare())
	federated := foreign && (!canAsk || x.isRemote(j.Bare()))

	text := textNoUser
	switch {
	case f.kind == targetRoom && !hosted:
		return nil // the operation explains what a room's JID is
	case f.kind == targetRoom:
		text = textNoRoom
	case !valid && strings.Contains(name, "@"):
		return fault.New(fault.BadRequest, o.Name, name, jid.ExplainUser(name))
	case f.takes(alsoFederated) && federated, f.takes(alsoFormer) && x.wasUser(j.Bare()):
		return nil
	case f.takesRooms():
		text = textNoUserOrRoom
	}

	reason := text.Text(name)
	if f.kind == targetOrDomain {
		reason = textAskForDomain.Text(reason)
	}
	if canAsk {
		reason = textAskForUnknown.Text(reason)
	}
	return fault.New(fault.NotFound, o.Name, name, reason)
}

// CompleteUser adds the domain to a name that has none, if the cluster has only one.
func CompleteUser(name string, domains []string) string {
	name = strings.TrimSpace(name)
	if name == "" || strings.Contains(name, "@") || len(domains) != 1 {
		return name
	}
	return name + "@" + domains[0]
}

// canonical parses a user's JID. Operations parse the result again, which must not change it.
func canonical(text string) (jid.JID, bool) {
	j, err := jid.Parse(text)
	if err != nil || j.Local == "" {
		return j, false
	}
	again, err := jid.Parse(j.String())
	return j, err == nil && again == j
}

package state

import (
	"maps"
	"slices"
	"strings"
	"time"

	"muster/feature/records/state/compliancepb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// Limits of legal holds.
const (
	MaxHolds    = 1000
	MaxHoldJIDs = 20_000 // of one hold without groups
	MaxName     = 200    // bytes of a hold's name
	MaxReason   = 1000   // bytes of the reason for a hold or an export
)

// SinceGroupHolds is the cluster version from which a hold can follow user groups.
const SinceGroupHolds log.ClusterVersion = 7

var groupHolds = fsm.NewTable[groupHoldKey, fsm.None]("compliance.group-holds", fsm.Impersonal).Since(SinceGroupHolds)

type groupHoldKey struct{ Group, Hold string }

// Hold is a legal hold. It is on JIDs, not accounts: it covers every past and future holder of each.
type Hold struct {
	Name, Reason string
	JIDs         []string // bare, sorted; a renamed user's former and new JIDs are added
	By           string
	Time         time.Time
	Revision     uint64   // log index of its last change
	Secured      bool     // the history of its JIDs has been copied from the message archive
	Groups       []string // IDs of the user groups whose members are added, also later; nobody is removed
}

// PlaceEntry creates a hold, or adds JIDs to the hold with that name. Either way it has to be secured. Faults: BadRequest, TooLarge.
// Groups require cluster version 7.
func PlaceEntry(name, reason, by string, jids []string, groups ...string) *log.Entry {
	return log.New(log.ComplianceHold, &compliancepb.HoldChange{Hold: &compliancepb.Hold{Name: fsm.Text(name), Reason: fsm.Text(reason), By: fsm.Text(by), Jids: jids, Groups: groups}})
}

// SecureEntry marks a hold as secured, unless it has changed since that revision.
func SecureEntry(name string, revision uint64) *log.Entry {
	return log.New(log.ComplianceHold, &compliancepb.HoldChange{Action: compliancepb.HoldChange_SECURE, Hold: &compliancepb.Hold{Name: name, Revision: revision}})
}

// ReleaseEntry ends a hold. Faults: NotFound.
func ReleaseEntry(name string) *log.Entry {
	return log.New(log.ComplianceHold, &compliancepb.HoldChange{Action: compliancepb.HoldChange_RELEASE, Hold: &compliancepb.Hold{Name: fsm.Text(name)}})
}

// Holds returns all holds in order of name.
func Holds(control fsm.Reader) (all []Hold) {
	for h := range HoldTable.Values(control) {
		all = append(all, Hold{h.Name, h.Reason, h.Jids, h.By, timeOf(h.Time), h.Revision, h.Secured, h.Groups})
	}
	return all
}

// Securing reports whether a hold's history is still being copied. Until then nothing may be removed from the message archive.
func Securing(control fsm.Reader) bool {
	holds := Holds(control)
	return slices.ContainsFunc(holds, func(h Hold) bool { return !h.Secured }) || len(holds) > 0 && mayLackConversations(control)
}

// HeldJIDs is what some legal holds cover.
type HeldJIDs struct {
	Listed  map[string]bool // bare JIDs
	control fsm.Reader
}

// Any reports whether there is a hold.
func (h HeldJIDs) Any() bool { return len(h.Listed) > 0 }

// Covers reports whether a party to a message that names some bare JIDs is under a hold. A hold on a JID covers the
// aliases of its deleted holders, which own their files, without listing them.
func (h HeldJIDs) Covers(named ...string) bool {
	listed := func(j string) bool { return h.Listed[j] || h.Listed[user.OriginalJID(j)] }
	return h.Any() && slices.ContainsFunc(partiesAmong(heldAskers, h.control, time.Time{}, named), listed)
}

func (h HeldJIDs) sorted() []string { return slices.Sorted(maps.Keys(h.Listed)) }

// Held returns what all holds cover.
func Held(control fsm.Reader) HeldJIDs { return HeldBy(control, Holds(control)) }

// HeldBy returns what some holds cover.
func HeldBy(control fsm.Reader, holds []Hold) HeldJIDs {
	held := HeldJIDs{map[string]bool{}, control}
	for _, h := range holds {
		for _, j := range h.JIDs {
			held.Listed[j] = true
		}
	}
	return held
}

func changeHold(tx *fsm.Tx, body *compliancepb.HoldChange) error {
	name := body.Hold.GetName()
	row, exists := HoldTable.Get(tx, name)
	switch {
	case body.Action == compliancepb.HoldChange_PLACE:
		return place(tx, body.Hold, row)
	case body.Action == compliancepb.HoldChange_SECURE:
		if exists && row.Revision == body.Hold.Revision {
			row.Secured = true
			HoldTable.Put(tx, name, row)
		}
	case !exists:
		return fault.New(fault.NotFound, "compliance.hold", name, "there is no legal hold with this name")
	default:
		HoldTable.Delete(tx, name)
		for _, id := range row.Groups {
			groupHolds.Delete(tx, groupHoldKey{id, name})
		}
		if tx.Version() >= GuardSince {
			released.Put(tx, name, &compliancepb.Hold{Time: max(tx.Time().UnixNano(), row.Time)})
		}
	}
	return nil
}

func place(tx *fsm.Tx, in, row *compliancepb.Hold) error {
	refuse := func(code fault.Code, text string) error {
		return fault.New(code, "compliance.hold", in.GetName(), text)
	}
	switch {
	case !wellFormed(in):
		return refuse(fault.BadRequest, "a legal hold requires a name and at least one user or room")
	case len(in.Name) > MaxName || len(in.Reason) > MaxReason:
		return refuse(fault.TooLarge, "a legal hold's name is limited to 200 bytes and its reason to 1000")
	case row.Name == "" && HoldTable.Range(tx).Count() >= MaxHolds:
		return refuse(fault.TooLarge, "the limit of 1000 legal holds is reached; release one or add to an existing one")
	case row.Name == "":
		row.Name, row.By, row.Time = in.Name, in.By, tx.Time().UnixNano()
	}
	if in.Reason != "" {
		row.Reason = in.Reason
	}
	if tx.Version() >= SinceGroupHolds {
		row.Groups = slices.Compact(slices.Sorted(slices.Values(append(row.Groups, in.Groups...))))
		for _, id := range in.Groups {
			groupHolds.Add(tx, groupHoldKey{id, row.Name})
		}
	}
	if addJIDs(tx, row, in.Jids); len(row.Jids) > MaxHoldJIDs && len(row.Groups) == 0 { // a group's size must not leave members without the hold
		return refuse(fault.TooLarge, "a legal hold is limited to 20000 users and rooms")
	}
	row.Revision, row.Secured = tx.Index(), false
	HoldTable.Put(tx, row.Name, row)
	return nil
}

// HoldMembers extends the holds of a user group to those who join it, in the same transaction.
func HoldMembers(tx *fsm.Tx, group string, joined []string) {
	for key := range groupHolds.Keys(tx, group) {
		row := HoldTable.Value(tx, key.Hold)
		missing := slices.DeleteFunc(slices.Clone(joined), func(name string) bool {
			_, held := slices.BinarySearch(row.Jids, name)
			return held || !user.Exists(tx, name)
		})
		if len(missing) > 0 {
			addJIDs(tx, row, missing)
			row.Revision, row.Secured = tx.Index(), false
			HoldTable.Put(tx, row.Name, row)
		}
	}
}

func wellFormed(h *compliancepb.Hold) bool {
	return h.GetName() != "" && len(h.Jids) > 0 && !slices.Contains(h.Jids, "") && !strings.Contains(strings.Join(h.Jids, ""), "\x00")
}

// addJIDs extends a hold to JIDs and to the former and later JIDs of their holders.
func addJIDs(tx *fsm.Tx, row *compliancepb.Hold, jids []string) {
	for _, j := range jids {
		for _, p := range Names(tx, j) {
			row.Jids = append(row.Jids, p.JID)
		}
		row.Jids = append(row.Jids, laterNames(tx, j)...)
	}
	slices.Sort(row.Jids)
	row.Jids = slices.Compact(row.Jids)
}

// laterNames returns the JIDs to which the holders of a JID were renamed. The message archive has their history under those.
func laterNames(tx *fsm.Tx, j string) []string {
	all := []string{j}
	for i := 0; i < len(all); i++ {
		for link := range renameLinks.Keys(tx, "", all[i]) {
			if !slices.Contains(all, link.To) {
				all = append(all, link.To)
			}
		}
	}
	return all[1:]
}

// renameUser notes the former JID, and extends the user's holds and export requests to the new one.
func renameUser(tx *fsm.Tx, from, to string) error {
	renames.Put(tx, renameKey{to, tx.Time().UnixNano()}, from)
	renameLinks.Add(tx, renameLink{From: from, To: to})
	for h := range HoldTable.Values(tx) {
		if at, has := slices.BinarySearch(h.Jids, to); !has && slices.Contains(h.Jids, from) {
			h.Jids, h.Revision = slices.Insert(h.Jids, at, to), tx.Index()
			HoldTable.Put(tx, h.Name, h)
		}
	}
	renameRequester(tx, from, to)
	return nil
}

package message

import (
	"bytes"
	"context"
	"slices"

	"muster/feature/messaging/message/state"
	"muster/fsm/user"
)

// fewRenames is the number of JIDs up to which asking an archive for each is cheaper than listing its correspondents.
const fewRenames = 16

// findArchives returns, by old JID, the owners of archives that have messages with it, but to which neither the user's
// own archive nor a peer cluster may lead. An eviction examines every archive, and a rename those of deleted accounts.
func (t *Retention) findArchives(ctx context.Context, pending []user.Rename) map[string][]string {
	found, next := map[string][]string{}, map[string]string{}
	var wanted, owners []string
	for _, r := range pending {
		wanted, found[r.From], next[r.From] = append(wanted, r.From), []string{}, r.To
	}
	if slices.ContainsFunc(pending, user.Rename.SetsAside) {
		for owner, ok := state.NextOwner(t.Messages, ""); ok; owner, ok = state.NextOwner(t.Messages, owner) {
			owners = append(owners, owner)
		}
	} else {
		user.ScanDeleted(t.Control, func(d user.Deleted) bool { owners = append(owners, d.Name, d.Alias); return true })
	}
	for _, owner := range owners {
		if ctx.Err() != nil {
			break
		}
		var with []string
		if len(wanted) > fewRenames {
			with = state.Correspondents(t.Messages, owner)
		} else {
			with = slices.DeleteFunc(slices.Clone(wanted), func(name string) bool { return !state.HasWith(t.Messages, owner, name) })
		}
		for _, name := range with {
			if found[name] == nil {
				continue
			}
			if found[name] = append(found[name], owner); next[owner] != "" { // the archive may move first
				found[name] = append(found[name], next[owner])
			}
		}
	}
	return found
}

// findQueued returns, by old JID, the messages from it in any offline or outbound queue.
func (t *Retention) findQueued(pending []user.Rename) map[string][]uint64 {
	if !t.evicts() {
		return nil
	}
	found := map[string][]uint64{}
	for _, r := range pending {
		found[r.From] = []uint64{}
	}
	var owners []string
	state.EachQueue(t.Messages, func(owner string, _ int) { owners = append(owners, owner) })
	for _, owner := range owners {
		for _, n := range state.Queue(t.Messages, owner) {
			if m, _ := state.ByNumber(t.Messages, n); found[m.From] != nil && bytes.HasPrefix(m.XML, []byte("<message")) { // subscription stanzas concern the JID itself
				found[m.From] = append(found[m.From], n)
			}
		}
	}
	return found
}

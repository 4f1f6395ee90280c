package message

import (
	"bytes"
	"context"
	"slices"

	peers "muster/feature/identity/peers/state"
	"muster/feature/messaging/message/state"
	"muster/fsm/user"
)

// fewRenames is the number of JIDs up to which asking an archive for each is cheaper than listing its correspondents.
const fewRenames = 16

// findArchives returns, by old JID, the owners of all archives that have messages with it. The user's own archive does
// not lead to all of them: archive preferences, retention or a restore of a peer cluster may have left it incomplete.
func (t *Retention) findArchives(ctx context.Context, pending []user.Rename) map[string][]string {
	found, next := map[string][]string{}, map[string]string{}
	var wanted []string
	duplicate := map[string]bool{} // one from before version 7 shares its JID's conversations with the peer's user
	for _, r := range pending {
		wanted, found[r.From], next[r.From] = append(wanted, r.From), []string{}, r.To
		duplicate[r.From] = !r.SetsAside() && user.Exists(t.Control, r.To) && len(peers.Homes(t.Control, r.From)) > 0
	}
	for owner, ok := state.NextOwner(t.Messages, ""); ok && ctx.Err() == nil; owner, ok = state.NextOwner(t.Messages, owner) {
		var with []string
		if len(wanted) > fewRenames {
			with = state.Correspondents(t.Messages, owner)
		} else {
			with = slices.DeleteFunc(slices.Clone(wanted), func(name string) bool { return !state.HasWith(t.Messages, owner, name) })
		}
		for _, name := range with {
			if found[name] == nil || duplicate[name] && user.Exists(t.Control, owner) {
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

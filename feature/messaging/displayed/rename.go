package displayed

import (
	"context"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
)

// maxMarker is the size in bytes above which an item is not taken for a marker. It bounds a batch of copies.
const maxMarker = 8 << 10

// Rename moves the owners' read markers and web chat preferences for a renamed user to the new JID, before a chat with the
// old JID's next holder can overwrite or inherit them. It can be repeated. An item stays under the old JID if its copy is refused.
func Rename(ctx context.Context, control fsm.Reader, to router.Proposer, r user.Rename, owners []string) error {
	for _, node := range []string{node, state.ConversationsNode} {
		if err := moveItems(ctx, control, to, node, r, owners); err != nil {
			return err
		}
	}
	return nil
}

func moveItems(ctx context.Context, control fsm.Reader, to router.Proposer, node string, r user.Rename, owners []string) error {
	var copies, afterCopy, removals []*log.Entry
	for _, name := range owners {
		if pending, ok := user.PendingRename(control, name); ok { // the owner's PEP data has moved before the archive
			name = pending.To
		}
		owner, _ := jid.Parse(name)
		old, ok := state.GetItem(control, owner, node, r.From)
		if !ok || len(old.XML) > maxMarker {
			continue
		}
		removal := state.RetractEntry(owner, node, node == state.ConversationsNode, r.From)
		if newer, ok := state.GetItem(control, owner, node, r.To); ok && newer.Number > old.Number {
			removals = append(removals, removal)
			continue
		}
		copies, afterCopy = append(copies, state.PublishEntry(owner, node, nil, state.Item{ID: r.To, XML: old.XML})), append(afterCopy, removal)
	}
	if len(copies) > 0 {
		results, err := to.Propose(ctx, copies...)
		if err != nil {
			return err
		}
		for i, res := range results {
			if res.Err == nil {
				removals = append(removals, afterCopy[i])
			}
		}
	}
	if len(removals) == 0 {
		return nil
	}
	_, err := to.Propose(ctx, removals...)
	return err
}

package move

import (
	"slices"

	peers "muster/feature/identity/peers/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/peering/move/state"
	"muster/fsm/user"
)

// maxCorrespondentBytes bounds the JIDs that are added to one rename, so that the peer can store it in one log entry.
const maxCorrespondentBytes = 3 << 20

// withCorrespondents adds to each rename the peer's users who have exchanged messages with the account, and shortens
// the batch to about batchBytes. Below cluster version 7, the peer does not find them itself, because its archives
// may have conversations with other holders of the JID.
func (f *Feature) withCorrespondents(peerID string, renames []user.RemoteRename) []user.RemoteRename {
	size := 0
	for i := range renames {
		if size >= batchBytes {
			return renames[:i]
		}
		one := &renames[i]
		if one.To == "" {
			continue
		}
		for _, name := range f.correspondents(peerID, one) {
			if size += len(name); size > maxCorrespondentBytes {
				f.r.Logger().Warn("peer_rename_correspondents_truncated", "peer", peerID, "from", one.From, "to", one.To)
				break
			}
			one.Contacts = append(one.Contacts, name)
		}
		slices.Sort(one.Contacts)
		one.Contacts = slices.Compact(one.Contacts)
	}
	return renames
}

// correspondents reads the account's JIDs oldest first, because its archive may be moving from one to the next.
func (f *Feature) correspondents(peerID string, one *user.RemoteRename) (all []string) {
	control, messages := f.r.State(), f.r.Messages()
	if messages == nil {
		return nil
	}
	owners := append([]string{one.From}, state.LaterJIDs(control, one.To, one.Position)...)
	for i, owner := range owners {
		if reused := i < len(owners)-1 && user.Exists(control, owner); !reused && owner != "" {
			all = append(all, message.Correspondents(messages, owner)...)
		}
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(name string) bool {
		return !slices.Contains(peers.Homes(control, name), peerID) && user.FormerPeer(control, name) != peerID
	})
}

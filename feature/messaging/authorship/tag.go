package authorship

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"slices"

	archive "muster/feature/messaging/archive/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	peers "muster/feature/peering/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/router/stanza"
)

func tagOf(author uint64) string {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(nil, author))
	return base64.RawURLEncoding.EncodeToString(sum[:9])
}

// ForRename returns how a pending rename tags messages. The result is zero unless the new JID had another holder.
func ForRename(control fsm.Reader, r user.Rename) message.Tagging {
	author, merges := archive.Merges(control, r)
	if !merges {
		return message.Tagging{}
	}
	domains := config.Domains(control)
	for _, peer := range peers.Peers(control) {
		domains = append(domains, peer.Domains...)
	}
	slices.Sort(domains)
	return message.Tagging{Tag: tagOf(author), Domains: slices.Compact(domains)}
}

// ToPeer returns the stanza to transmit for the queued message m. If the sender's JID has passed to another account, an
// untagged message gets a tag that no account has. FromPeer would otherwise give it the present holder's.
func ToPeer(control, messages fsm.Reader, m *message.Message, p *stanza.Packet) *stanza.Packet {
	if p.Kind != stanza.KindMessage || !m.FromOtherAccount(control, messages) || revision.OccupantID(p) != "" || !tagsMessages(control, m.To) {
		return p
	}
	_, firstHolder := peers.Hash(m.From)
	return revision.WithOccupantID(p, tagOf(firstHolder))
}

// tagsMessages reports whether a JID is a user's on a peer cluster with cluster version 6.
func tagsMessages(control fsm.Reader, name string) bool {
	homes := peers.Homes(control, name)
	return len(homes) > 0 && peers.ReportsIdentities(control, homes[0])
}

package authorship

import (
	"hash/maphash"
	"slices"
	"time"

	archive "muster/feature/messaging/archive/state"
	peers "muster/feature/peering/state"
	"muster/router"
)

// maxRecent is how many message IDs an actor remembers, as proof for messages that are not archived, or not yet.
const maxRecent = 512

// sender is what an actor knows about the account that holds its JID.
type sender struct {
	name    string
	index   uint64    // of the control log when since and tag were read
	since   time.Time // when the JID last changed its holder
	tag     string    // empty: no earlier holder is recorded
	nextTag string    // for the message that filterOut has just passed
	recent  []uint64  // hashes of a recipient and a message ID, oldest first
}

type senderKey struct{}

func senderOf(c *router.Ctx) *sender {
	s := router.Value(c.Actor, senderKey{}, func() *sender { return &sender{name: c.User().String()} })
	r := c.State()
	if index := r.Index(); index != s.index {
		since, tag := archive.HolderChanged(r, s.name), ""
		if !since.IsZero() {
			tag = tagOf(archive.Author(peers.HolderIdentity(r, s.name), since))
		}
		if tag != s.tag {
			s.recent = nil
		}
		s.index, s.since, s.tag = index, since, tag
	}
	return s
}

var seed = maphash.MakeSeed()

func hashID(to, id string) uint64 { return maphash.Comparable(seed, [2]string{to, id}) }

func (s *sender) remembers(to, id string) bool { return slices.Contains(s.recent, hashID(to, id)) }

func (s *sender) remember(to string, ids ...string) {
	for _, id := range ids {
		if !s.remembers(to, id) {
			s.recent = append(s.recent[max(0, len(s.recent)+1-maxRecent):], hashID(to, id))
		}
	}
}

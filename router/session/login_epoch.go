package session

import "strconv"

// A revocation ends the sessions that some node holds. A session that was lost with its node has only its record, which
// therefore names the account's login epoch under which the session is valid.

// epochAttr is the attribute of a session record that holds Record.Epoch.
const epochAttr = "epoch"

// Revoked reports whether the attributes of a record predate a login epoch. Records that were written below cluster
// version 8 name no epoch.
func Revoked(attrs map[string]string, epoch uint64) bool {
	recorded, err := strconv.ParseUint(attrs[epochAttr], 10, 64)
	return err == nil && recorded < epoch
}

// SetEpoch records that the session stays valid under a new login epoch, because its own client changed the password.
func (s *Session) SetEpoch(epoch uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.record != nil {
		s.record.Epoch = epoch
		s.recordChange(0)
	}
}

package state

import (
	"encoding/binary"
	"slices"
	"time"

	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

// Ethical walls judge a message by the groups that its author had at the time. A membership without a row has lasted
// since before log.MembershipPeriods. The rows follow the account, and its erasure leaves only their IDs in formerGroups.

var periods = fsm.NewTable[periodKey, periodTimes]("groups.periods", fsm.Naming(fsm.WithAccount, fsm.Confidential)).Since(log.MembershipPeriods)

type periodKey struct {
	User  [16]byte // userKey of a JID or alias
	Group string
}

func userKey(name string) [16]byte { return [16]byte(user.ReleaseKey(name)) }

// periodTimes are the times of joining and leaving in turn, in Unix nanoseconds.
type periodTimes []int64

// maxPeriods bounds the periods of one user in one group. Beyond it the oldest two are merged.
const maxPeriods = 32

// ClockSkew allows for the different clocks of the message log and the control log. A message that is this close to a
// change of its author's JID or groups counts for both states.
const ClockSkew = 10 * time.Second

// Period is a time during which a user was in a group.
type Period struct {
	Group       string
	From, Until time.Time // zero: since ever, and still
}

// Periods returns the recorded periods of a JID or an alias.
func Periods(r fsm.Reader, name string) (all []Period) {
	for key, times := range periods.Range(r).Under(userKey(name)).All() {
		for pair := range slices.Chunk(times, 2) {
			p := Period{Group: key.Group}
			if pair[0] != 0 {
				p.From = time.Unix(0, pair[0])
			}
			if len(pair) == 2 {
				p.Until = time.Unix(0, pair[1])
			}
			all = append(all, p)
		}
	}
	return all
}

// NotePeriod records that a user has joined or left a group. id may also stand for a group of a peer cluster.
func NotePeriod(tx *fsm.Tx, name, id string, joined bool) {
	j, err := jid.Parse(name)
	if tx.Version() < log.MembershipPeriods || IsHolders(id) || err != nil || user.IsLocal(tx, j) && !user.Exists(tx, name) {
		return
	}

	key := periodKey{userKey(name), id}
	times := periods.Value(tx, key)
	switch open := len(times)%2 == 1; {
	case open && joined:
		return
	case !open && !joined: // the beginning is unknown
		times = append(times, slices.Max(append(times, 0)))
	}

	times = append(times, tx.Time().UnixNano())
	if len(times) > 2*maxPeriods {
		times = slices.Delete(times, 1, 3)
	}
	periods.Put(tx, key, times)
}

// noteChange is NotePeriod for a member who is about to be put, or with nil removed. A presumed membership has no
// period: it turns out to have lasted since ever, or never to have existed.
func noteChange(tx *fsm.Tx, id, name string, next *Member) {
	if tx.Version() < log.MembershipPeriods {
		return
	}

	before, listed := MemberOf(tx, id, name)
	joins := !listed && next != nil && !next.Presumed()
	leaves := listed && next == nil && !before.Presumed()
	if joins || leaves {
		NotePeriod(tx, name, id, joins)
	}
}

// movePeriods moves a user's rows to another JID. Where that has a row, as a user's duplicate can, one period spans both.
func movePeriods(tx *fsm.Tx, from, to string) {
	for key, times := range periods.Range(tx).Under(userKey(from)).All() {
		target := periodKey{userKey(to), key.Group}
		if other, taken := periods.Get(tx, target); taken {
			times = periodTimes{0, slices.Max(slices.Concat(times, other))}
		}
		periods.Delete(tx, key)
		periods.Put(tx, target, times)
	}
}

// erasePeriods deletes a user's rows, and returns the IDs of their groups.
func erasePeriods(tx *fsm.Tx, name string) (ids []string) {
	for key := range periods.Range(tx).Under(userKey(name)).Keys() {
		ids = append(ids, key.Group)
		periods.Delete(tx, key)
	}
	return ids
}

// redatePeriods is fsm.Module.Redate. A move that lies in the future would put new messages on the old side.
func redatePeriods(tx *fsm.Tx, now time.Time) (more bool, _ error) {
	for key, times := range periods.All(tx) {
		if slices.Max(times) <= now.UnixNano() {
			continue
		}

		for i := range times {
			times[i] = min(times[i], now.UnixNano())
		}
		periods.Put(tx, key, times)
	}
	return false, nil
}

// DecodeStored implements fsm.Encoding.
func (times *periodTimes) DecodeStored(row []byte) {
	for b := range slices.Chunk(row, 8) {
		*times = append(*times, int64(binary.BigEndian.Uint64(b)))
	}
}

// EncodeStored implements fsm.Encoding.
func (times *periodTimes) EncodeStored() (row []byte) {
	for _, t := range *times {
		row = binary.BigEndian.AppendUint64(row, uint64(t))
	}
	return row
}

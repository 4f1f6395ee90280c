package state

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/log"
)

// The parties to a message are the JIDs that it names and, in a conversation with a duty, the duty and its asker. The
// conversation is a MUC room whose JID is derived from the IDs of both. No row links it to the asker, so her records stay
// hers after a purge, and without records nothing shows that she has asked.

// ConversationPrefix begins the JID of each conversation with a duty.
const ConversationPrefix = "duty~"

const askerBytes = 12 // of the part of such a JID that stands for the asker

// DutyIDs belongs to the module of duties. From log.DutyParties on, a row outlasts its duty.
var DutyIDs = fsm.NewTable[uint64, string]("duties.ids", fsm.Impersonal).Since(log.Departments) // ID → bare JID

// PartiesOf returns the parties to a message that names some bare JIDs. An asker has the JID that she had at a time, or
// without a time each of her JIDs. An erased asker is known only while a hold, a retention rule or a rename lists her JID.
func PartiesOf(control fsm.Reader, at time.Time, named ...string) []string {
	return partiesAmong(askers, control, at, named)
}

func partiesAmong(candidates *fsm.Memo[*askerIndex], control fsm.Reader, at time.Time, named []string) []string {
	all := slices.Clip(named)
	for _, j := range named {
		duty, mark, ok := ParseConversation(j)
		if !ok {
			continue
		}

		for _, party := range append(candidates.Get(control).names(duty, mark, at), DutyOf(control, j)) {
			if party != "" && !slices.Contains(all, party) {
				all = append(all, party)
			}
		}
	}
	return all
}

// ConversationsOf is the inverse of PartiesOf. It returns the conversations that a duty's JID or an account can have.
func ConversationsOf(control fsm.Reader, name string, account user.ID) (all []Party) {
	secret := conversationSecret(control)
	for id, duty := range DutyIDs.All(control) {
		_, domain, _ := strings.Cut(duty, "@")
		if duty == name {
			all = append(all, Party{JID: conversationName(id, nil), Below: domain})
		} else if account != "" {
			all = append(all, Party{JID: conversationName(id, askerMark(secret, id, account)), Below: domain})
		}
	}
	return all
}

// ConversationsOfHolders returns the conversations of a duty, or of all accounts that have had a JID. If the JID has passed
// to another account, those of a renamed one end with her rename.
func ConversationsOfHolders(control fsm.Reader, j string) (all []Party) {
	if user.CheckNotDutyJID(control, j) != nil {
		return ConversationsOf(control, j, "")
	}

	for _, h := range user.Holders(control, j) {
		for _, c := range ConversationsOf(control, j, user.AccountAt(control, j, h.From)) {
			if user.OriginalJID(h.Name) != j && user.Exists(control, j) {
				c.Until = timeOf(int64(h.Until))
			}
			all = append(all, c)
		}
	}
	return all
}

// DutyOf returns the JID of a conversation's duty, which may have been deleted; "" for any other bare JID.
func DutyOf(control fsm.Reader, room string) string {
	id, _, ok := ParseConversation(room)
	if !ok {
		return ""
	}

	duty := DutyIDs.Value(control, id)
	if _, domain, _ := strings.Cut(duty, "@"); !strings.HasSuffix(room, "."+domain) {
		return "" // of another server
	}
	return duty
}

// HasHadDuties reports whether there can be conversations with a known duty.
func HasHadDuties(control fsm.Reader) bool { return !DutyIDs.Range(control).Empty() }

// ConversationName returns the local part of an asker's conversation. Only this cluster can tell the asker from it.
func ConversationName(control fsm.Reader, duty uint64, asker user.ID) string {
	return conversationName(duty, askerMark(conversationSecret(control), duty, asker))
}

func conversationName(duty uint64, mark []byte) string {
	return ConversationPrefix + strconv.FormatUint(duty, 16) + "-" + hex.EncodeToString(mark)
}

// ParseConversation returns the duty's ID and the asker's mark in a conversation's bare JID or local part.
func ParseConversation(room string) (duty uint64, mark string, ok bool) {
	rest, ok := strings.CutPrefix(room, ConversationPrefix)
	if !ok {
		return 0, "", false
	}

	rest, _, _ = strings.Cut(rest, "@")
	number, mark, _ := strings.Cut(rest, "-")
	duty, err := strconv.ParseUint(number, 16, 64)
	return duty, mark, err == nil && len(mark) == hex.EncodedLen(askerBytes)
}

func conversationSecret(control fsm.Reader) []byte {
	secret, _ := cluster.Secret(control, "auth.fake-salt")
	return slices.Clone(secret)
}

func askerMark(secret []byte, duty uint64, asker user.ID) []byte {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("duty conversation\x00" + string(binary.BigEndian.AppendUint64(nil, duty)) + string(asker)))
	return mac.Sum(nil)[:askerBytes]
}

// askerIndex finds an asker by trying every account, once for each duty.
type askerIndex struct {
	secret   []byte
	accounts []namedAccount // in order of until
	marks    sync.Map       // duty ID → []uint32 with the start of each account's mark
}

// namedAccount is an account under one of its JIDs.
type namedAccount struct {
	id    user.ID
	name  string
	until uint64 // tick
}

var askers = fsm.NewMemo(func(control fsm.Reader) *askerIndex {
	x := &askerIndex{secret: conversationSecret(control)}
	user.Scan(control, "", "", func(u user.User) bool {
		x.accounts = append(x.accounts, namedAccount{u.ID(), u.Name, math.MaxInt64})
		return true
	})

	others := append(FormerJIDs(control), Held(control).sorted()...)
	for key := range members.Keys(control) {
		others = append(others, key.JID)
	}
	user.ScanDeleted(control, func(d user.Deleted) bool {
		others = append(others, d.Name)
		return true
	})
	slices.Sort(others)
	for _, j := range slices.Compact(others) {
		for _, h := range user.Holders(control, j)[1:] {
			x.accounts = append(x.accounts, namedAccount{user.AccountAt(control, j, h.From), j, h.Until})
		}
	}

	slices.SortStableFunc(x.accounts, func(a, b namedAccount) int { return cmp.Compare(a.until, b.until) })
	return x
})

// heldAskers is askers for the held JIDs alone. Messages wait for it, and any change of a user discards both.
var heldAskers = fsm.NewMemo(func(control fsm.Reader) *askerIndex {
	x := &askerIndex{secret: conversationSecret(control)}
	for _, j := range Held(control).sorted() {
		for _, h := range user.Holders(control, j) {
			x.accounts = append(x.accounts, namedAccount{id: user.AccountAt(control, j, h.From), name: j})
		}
	}
	return x
})

// names returns the JIDs of the asker with a mark, as PartiesOf describes them.
func (x *askerIndex) names(duty uint64, mark string, at time.Time) (all []string) {
	wanted, err := hex.DecodeString(mark)
	if err != nil {
		return nil
	}

	for i, start := range x.marksFor(duty) {
		a := &x.accounts[i]
		if start != binary.BigEndian.Uint32(wanted) || !hmac.Equal(wanted, askerMark(x.secret, duty, a.id)) {
			continue
		}

		if at.IsZero() {
			all = append(all, a.name)
			continue
		}
		all = []string{a.name}
		if uint64(at.UnixNano()) < a.until {
			break
		}
	}
	return all
}

func (x *askerIndex) marksFor(duty uint64) []uint32 {
	if known, ok := x.marks.Load(duty); ok {
		return known.([]uint32)
	}

	marks := make([]uint32, len(x.accounts))
	for i, a := range x.accounts {
		marks[i] = binary.BigEndian.Uint32(askerMark(x.secret, duty, a.id))
	}
	x.marks.Store(duty, marks)
	return marks
}

package message

import (
	"cmp"
	"slices"
	"time"

	"muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/model/tracing"
)

// inConversations returns the latest messages between two numbers in conversations with duties, to which a query's JIDs
// are party. It returns one more than the query's limit if there are more.
func (f *Feature) inConversations(q *tracing.TraceQuery, from, before uint64) (all []state.Message) {
	control, messages := f.r.State(), f.r.Messages()
	var rooms []string
	for _, name := range []string{q.User, q.With} {
		var account user.ID
		if u, ok := user.Get(control, name); ok {
			account = u.ID()
		} else if d, ok := user.DeletedOwner(control, name); ok {
			account = d.ID()
		}

		for _, c := range compliance.ConversationsOf(control, name, account) {
			rooms = append(rooms, state.OwnersUnder(messages, c.JID)...)
		}
	}
	slices.Sort(rooms)

	for _, room := range slices.Compact(rooms) {
		for _, m := range state.Of(messages, room, from, before, traceLooked) {
			parties := compliance.PartiesOf(control, time.Time{}, m.From, room)
			isParty := func(name string) bool { return name == "" || slices.Contains(parties, user.OriginalJID(name)) }
			if m.From != room && isParty(q.User) && isParty(q.With) {
				all = append(all, m)
			}
		}
	}

	slices.SortFunc(all, func(a, b state.Message) int { return cmp.Compare(a.Number, b.Number) })
	return all[max(0, len(all)-q.Limit-1):]
}

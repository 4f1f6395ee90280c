package state_test

import (
	"fmt"
	"testing"
	"time"

	"muster/feature/messaging/message/state"
	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/fsm/goldentest"
	"muster/fsm/user"
	"muster/log"
)

func TestGolden(t *testing.T) {
	alice, bob := goldentest.Alice, goldentest.Bob
	put := func(from, to string, input uint64) *log.Entry {
		return state.PutEntry(state.Put{From: from, To: to, XML: []byte("<message from='" + from + "' to='" + to + "'><body>hi</body></message>"),
			SenderID: 0x1122334455667788, RecipientID: 0x99aabbccddeeff00, Origin: state.Origin{ID: fmt.Sprint("o", input)}, Session: 77, Input: input,
			KeepSent: true, KeepReceived: input != 2, Limit: 100})
	}
	const second = 2 << 12 // the number of the second record's first entry
	goldentest.Message(t, []fsm.Module{state.Module(), state.PastModule()},
		goldentest.Record(put(alice.String(), bob.String(), 1)),
		goldentest.Setup(put(bob.String(), alice.String(), 2)),
		goldentest.Setup(put(alice.String(), bob.String(), 3)),
		goldentest.Setup(put(alice.String(), alice.String(), 4)),
		goldentest.Record(state.SessionEntry(state.Session{ID: 77, User: alice.String(), Resource: "phone", Key: []byte("key"), Base: 2, Node: 1, Incarnation: 5,
			Timeout: 5 * time.Minute, Published: 3, Presence: []byte("<presence/>"), Marks: map[string]string{"carbons": "yes", "interested": "1"}},
			[]string{"carbons", "interested"})),
		goldentest.Record(state.ClaimEntry(&state.Claim{Session: 77, User: alice.String(), Key: []byte("key"), Node: 2, Incarnation: 9})),
		goldentest.Record(log.New(log.MessageAck, &messagepb.Taken{ // as earlier builds wrote it
			Queues:   []*messagepb.Queue{{Owner: alice.String(), Numbers: []uint64{second}}, {Owner: bob.String(), Numbers: []uint64{second >> 1}}},
			Progress: []*messagepb.Progress{{Session: 77, Confirmed: 4, Cursor: second}}})),
		goldentest.Record(state.ForgetEntry(state.Ended{Session: 77}, state.Ended{Session: 78})),
		goldentest.Record(state.TrimEntry(second)),
		goldentest.Record(state.PurgeEntry(alice.String(), 3<<12, false)),
		goldentest.Setup(cluster.MessageVersionEntry(2)),
		goldentest.Setup(cluster.MessageVersionEntry(3)),
		goldentest.Record(state.PastEntry(state.Past{Owner: alice.String(), Other: bob.String(), Sent: true, ID: "1600000000000000", Time: fsmtest.Start.Add(-time.Hour),
			XML: []byte("<message from='alice@example.com/phone' to='bob@example.com'><body>hi</body></message>")})),
		goldentest.Record(state.PurgePastEntry(alice.String(), 3<<12, fsmtest.Start)),
		goldentest.Setup(cluster.MessageVersionEntry(4)),
		goldentest.Setup(cluster.MessageVersionEntry(5)),
		goldentest.Record(state.RenameEntry(user.Rename{From: bob.String(), To: "robert@example.com", Time: fsmtest.Start}, bob.String())),
		goldentest.Record(state.MoveEntry(4<<12, 1)),
		goldentest.Setup(cluster.MessageVersionEntry(6)),
		goldentest.Record(state.EndHoldEntry(7)),
		goldentest.Record(state.FenceEntry(bob.String(), 9)),
		goldentest.Setup(cluster.MessageVersionEntry(7)),
		goldentest.Setup(cluster.MessageVersionEntry(8)),
		goldentest.Record(state.TransfersEntry(alice.String(), [][]byte{[]byte("0123456789abcdef")})),
	)
}

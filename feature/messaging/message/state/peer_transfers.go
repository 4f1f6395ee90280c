package state

import (
	"bytes"
	"encoding/binary"
	"time"

	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
)

// peersSince is the cluster version that knows peer clusters.
const peersSince = 5

// transfers lists the messages received from peer clusters. A row outlives its message, which is deleted on delivery
// if no archive keeps it, because the peer retransmits until it gets an acknowledgement.
var transfers = fsm.NewTable("message.transfers").Since(peersSince) // time at the peer, ID → number

const (
	transferRetention = 7 * 24 * time.Hour // well above the default queue deadline of the sending cluster
	pruneEvery        = 64                 // on average, one in so many messages deletes up to MaxSweep old rows
)

func transferKey(body *messagepb.Put) []byte {
	return binary.BigEndian.AppendUint64(numberKey(uint64(body.TransferTime)), body.TransferId)
}

// transferred returns the number of a message that a peer cluster has sent before.
func transferred(tx *fsm.Tx, body *messagepb.Put) (number uint64, ok bool) {
	if body.TransferTime == 0 || tx.Version() < peersSince {
		return 0, false
	}
	row, ok := tx.Get(transfers, transferKey(body))
	if !ok {
		return 0, false
	}
	return numberOf(row), true
}

func noteTransfer(tx *fsm.Tx, body *messagepb.Put, number uint64) {
	if body.TransferTime == 0 {
		return
	}
	if body.TransferId%pruneEvery == 0 {
		pruneTransfers(tx)
	}
	tx.Insert(transfers, transferKey(body), numberKey(number))
}

func pruneTransfers(tx *fsm.Tx) {
	limit := tx.Time().Add(-transferRetention).UnixNano()
	var old [][]byte
	tx.Scan(transfers, nil, nil, func(k, _ []byte) bool {
		if int64(binary.BigEndian.Uint64(k)) >= limit {
			return false
		}
		old = append(old, bytes.Clone(k))
		return len(old) < MaxSweep
	})
	for _, k := range old {
		tx.Delete(transfers, k)
	}
}

// QueuedForPeer reports whether an offline queue begins with a stanza that was queued for a peer cluster.
func QueuedForPeer(r fsm.Reader, owner string) bool {
	queue := Queue(r, owner)
	if len(queue) == 0 {
		return false
	}
	m, _ := ByNumber(r, queue[0])
	return m.ForPeer
}

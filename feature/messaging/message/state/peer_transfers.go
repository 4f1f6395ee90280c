package state

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/log"
)

// peersSince is the cluster version that knows peer clusters.
const peersSince = 5

// transfers lists the messages received from peer clusters. A row outlives its message, which is deleted on delivery
// if no archive keeps it, because the peer retransmits until it gets an acknowledgement.
var transfers = fsm.NewTable[[]byte, []byte]("message.transfers", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(peersSince) // time at the peer, ID → recipientKey (from cluster version 8), number

// transfersTo indexes transfers by recipient, so that they can follow an account to another cluster.
var transfersTo = fsm.NewTable[[]byte, []byte]("message.transfers-to", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(log.MovedTransfers) // recipientKey, key of transfers → nothing

const (
	transferRetention = 7 * 24 * time.Hour // well above the default queue deadline of the sending cluster
	pruneEvery        = 64                 // on average, one in so many messages deletes up to MaxSweep old rows

	transferKeySize  = 16
	recipientKeySize = 8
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
	if tx.Version() < log.MovedTransfers {
		tx.Insert(transfers, transferKey(body), numberKey(number))
		return
	}
	insertTransfer(tx, body.To, Transfer{transferKey(body), number})
}

// recipientKey is a hash, because the rows outlive a deleted account.
func recipientKey(name string) []byte { return user.ReleaseKey(name)[:recipientKeySize] }

func insertTransfer(tx *fsm.Tx, recipient string, t Transfer) {
	to := recipientKey(recipient)
	tx.Insert(transfers, t.ID, slices.Concat(to, numberKey(t.Number)))
	tx.Insert(transfersTo, slices.Concat(to, t.ID), nil)
}

// Transfer is a message that its sending cluster may retransmit.
type Transfer struct {
	ID     []byte
	Number uint64 // 0 if the account's previous cluster stored the message
}

// TransfersTo returns the transfers that were stored for a recipient, oldest first.
func TransfersTo(r fsm.Reader, recipient string) (all []Transfer) {
	var ids [][]byte
	r.Scan(transfersTo, recipientKey(recipient), nil, func(k, _ []byte) bool {
		ids = append(ids, bytes.Clone(k[recipientKeySize:]))
		return true
	})

	for _, id := range ids {
		if row, ok := r.Get(transfers, id); ok {
			all = append(all, Transfer{id, numberOf(row)})
		}
	}
	return all
}

// TransfersEntry makes the log discard the transfers that an account's previous cluster has stored. It is idempotent.
func TransfersEntry(recipient string, ids [][]byte) *log.Entry {
	return log.New(log.MessageTransfers, &messagepb.Transfers{Recipient: recipient, Ids: ids})
}

func adoptTransfers(tx *fsm.Tx, body *messagepb.Transfers) error {
	pruneTransfers(tx)

	for _, id := range body.Ids {
		if len(id) != transferKeySize {
			continue // it can match no message
		}
		if _, known := tx.Get(transfers, id); !known {
			insertTransfer(tx, body.Recipient, Transfer{ID: id})
		}
	}
	return nil
}

// renameTransfers lists a renamed recipient's transfers under the new JID. None are listed below cluster version 8.
func renameTransfers(tx *fsm.Tx, from, to string) {
	before, after := recipientKey(from), recipientKey(to)
	for _, t := range TransfersTo(tx, from) {
		tx.Delete(transfersTo, slices.Concat(before, t.ID))
		tx.Insert(transfersTo, slices.Concat(after, t.ID), nil)
		tx.Put(transfers, t.ID, slices.Concat(after, numberKey(t.Number)))
	}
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
		if row, _ := tx.Get(transfers, k); len(row) > recipientKeySize {
			tx.Delete(transfersTo, slices.Concat(row[:recipientKeySize], k))
		}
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

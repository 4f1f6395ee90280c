package state

import (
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
var transfers = fsm.NewTable[transferKey, []byte]("message.transfers", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(peersSince) // → recipientKey (from cluster version 8), number

// transfersTo indexes transfers by recipient, so that they can follow an account to another cluster.
var transfersTo = fsm.NewTable[recipientTransferKey, fsm.None]("message.transfers-to", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(log.MovedTransfers)

const (
	transferRetention = 7 * 24 * time.Hour // well above the default queue deadline of the sending cluster
	pruneEvery        = 64                 // on average, one in so many messages deletes up to MaxSweep old rows

	transferKeySize  = 16
	recipientKeySize = 8
)

type transferKey struct {
	Time int64 // at the peer
	ID   uint64
}

type recipientTransferKey struct {
	Recipient [recipientKeySize]byte
	Transfer  transferKey
}

// transferred returns the number of a message that a peer cluster has sent before.
func transferred(tx *fsm.Tx, body *messagepb.Put) (number uint64, ok bool) {
	if body.TransferTime == 0 || tx.Version() < peersSince {
		return 0, false
	}
	row, ok := transfers.Get(tx, transferKey{body.TransferTime, body.TransferId})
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
	key := transferKey{body.TransferTime, body.TransferId}
	if tx.Version() < log.MovedTransfers {
		transfers.Insert(tx, key, binary.BigEndian.AppendUint64(nil, number))
		return
	}
	insertTransfer(tx, body.To, key, number)
}

// recipientKey is a hash, because the rows outlive a deleted account.
func recipientKey(name string) [recipientKeySize]byte {
	return [recipientKeySize]byte(user.ReleaseKey(name))
}

func insertTransfer(tx *fsm.Tx, recipient string, key transferKey, number uint64) {
	to := recipientKey(recipient)
	transfers.Insert(tx, key, binary.BigEndian.AppendUint64(to[:], number))
	transfersTo.Insert(tx, recipientTransferKey{to, key}, fsm.None{})
}

// Transfer is a message that its sending cluster may retransmit.
type Transfer struct {
	ID     []byte
	Number uint64 // 0 if the account's previous cluster stored the message
}

// TransfersTo returns the transfers that were stored for a recipient, oldest first.
func TransfersTo(r fsm.Reader, recipient string) (all []Transfer) {
	for _, key := range slices.Collect(transfersTo.Range(r).Under(recipientKey(recipient)).Keys()) {
		if row, ok := transfers.Get(r, key.Transfer); ok {
			all = append(all, Transfer{transfers.EncodeKey(key.Transfer), numberOf(row)})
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
		if key := transfers.DecodeKey(id); !transfers.Has(tx, key) {
			insertTransfer(tx, body.Recipient, key, 0)
		}
	}
	return nil
}

// renameTransfers lists a renamed recipient's transfers under the new JID. None are listed below cluster version 8.
func renameTransfers(tx *fsm.Tx, from, to string) {
	before, after := recipientKey(from), recipientKey(to)
	for _, t := range TransfersTo(tx, from) {
		key := transfers.DecodeKey(t.ID)
		transfersTo.Delete(tx, recipientTransferKey{before, key})
		transfersTo.Insert(tx, recipientTransferKey{after, key}, fsm.None{})
		transfers.Put(tx, key, binary.BigEndian.AppendUint64(after[:], t.Number))
	}
}

func pruneTransfers(tx *fsm.Tx) {
	limit := tx.Time().Add(-transferRetention).UnixNano()
	for key, row := range transfers.Range(tx).Limit(MaxSweep).All() {
		if key.Time >= limit {
			return
		}
		if len(row) > recipientKeySize {
			transfersTo.Delete(tx, recipientTransferKey{[recipientKeySize]byte(row), key})
		}
		transfers.Delete(tx, key)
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

package state

import (
	"encoding/binary"
	"time"

	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
	"muster/internal/storage/fileid"
	"muster/log"
)

// ErasedLinks remembers the uploaded files that erased messages had, until the files feature has ended them. It is written
// with the erasure, so a crash loses none.
var ErasedLinks = fsm.NewTable[[]byte, []byte]("message.erased-links", fsm.Naming(fsm.WithPurge, fsm.Internal)).Since(log.OwnedContent) // download key, sender, recipient → time of the first such message, number of the last erasure

// maxErasedLinks is the number of links of one message that are remembered. Its other files stay.
const maxErasedLinks = 32

// ErasedLink stands for the erased messages between two JIDs that had a file.
type ErasedLink struct {
	From, To string // To is "" if the size limit has removed them from the recipient's archive
	Sent     time.Time
	Erased   uint64 // rises with each erasure
}

// ErasedLinksByFile returns ErasedLinks by download key.
func ErasedLinksByFile(r fsm.Reader) map[string][]ErasedLink {
	all := map[string][]ErasedLink{}
	r.Scan(ErasedLinks, nil, nil, func(k, v []byte) bool {
		key := fsm.SplitKey(k)
		all[key[0]] = append(all[key[0]], ErasedLink{key[1], key[2], time.Unix(0, int64(binary.BigEndian.Uint64(v))), numberOf(v)})
		return true
	})
	return all
}

// ForgetLinksEntry removes up to MaxSweep files from ErasedLinks. It requires log.OwnedContent.
func ForgetLinksEntry(keys []string) *log.Entry {
	return log.New(log.MessageTrim, &messagepb.Trim{ForgetLinks: keys})
}

func forgetLinks(tx *fsm.Tx, files []string) {
	for _, file := range files[:min(len(files), MaxSweep)] {
		for _, key := range fsm.Keys(tx, ErasedLinks, fsm.Prefix(file)) {
			tx.Delete(ErasedLinks, key)
		}
	}
}

// noteErasedLinks runs for a message that leaves its last archive.
func noteErasedLinks(tx *fsm.Tx, from, to string, sent int64, xml []byte) {
	if tx.Version() < log.OwnedContent {
		return
	}

	noted := 0
	for file := range fileid.Linked(xml) {
		key, first := fsm.Key(file, from, to), uint64(sent)
		if v, ok := tx.Get(ErasedLinks, key); ok {
			first = min(first, binary.BigEndian.Uint64(v))
		}
		tx.Put(ErasedLinks, key, binary.BigEndian.AppendUint64(numberKey(first), tx.Number()))

		noted++
		if noted == maxErasedLinks {
			return
		}
	}
}

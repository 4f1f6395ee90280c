package state

import (
	"time"

	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
	"muster/internal/storage/fileid"
	"muster/log"
)

// ErasedLinks remembers the uploaded files that erased messages had, until the files feature has ended them. It is written
// with the erasure, so a crash loses none.
var ErasedLinks = fsm.NewTable[erasedLinkKey, erasedLinkRow]("message.erased-links", fsm.Naming(fsm.WithPurge, fsm.Internal)).Since(log.OwnedContent)

type erasedLinkKey struct{ File, From, To string } // File is the download key

type erasedLinkRow struct {
	Sent   uint64 // time of the first such message
	Erased uint64 // number of the last erasure
}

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
	for key, row := range ErasedLinks.All(r) {
		all[key.File] = append(all[key.File], ErasedLink{key.From, key.To, time.Unix(0, int64(row.Sent)), row.Erased})
	}
	return all
}

// ForgetLinksEntry removes up to MaxSweep files from ErasedLinks. It requires log.OwnedContent.
func ForgetLinksEntry(keys []string) *log.Entry {
	return log.New(log.MessageTrim, &messagepb.Trim{ForgetLinks: keys})
}

func forgetLinks(tx *fsm.Tx, files []string) {
	for _, file := range files[:min(len(files), MaxSweep)] {
		ErasedLinks.DeleteAll(tx, file)
	}
}

// noteErasedLinks runs for a message that leaves its last archive.
func noteErasedLinks(tx *fsm.Tx, from, to string, sent int64, xml []byte) {
	if tx.Version() < log.OwnedContent {
		return
	}

	noted := 0
	for file := range fileid.Linked(xml) {
		key, first := erasedLinkKey{file, from, to}, uint64(sent)
		if row, ok := ErasedLinks.Get(tx, key); ok {
			first = min(first, row.Sent)
		}
		ErasedLinks.Put(tx, key, erasedLinkRow{first, tx.Number()})

		noted++
		if noted == maxErasedLinks {
			return
		}
	}
}

package state

import (
	"errors"
	"strings"

	"muster/feature/filetransfer/files/state/filespb"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/log"
)

// CopyTo is the outside file server that gets a copy of every file. A file that comes while it is set waits for that.
var CopyTo = config.String("files.copies", "", checkCopies, config.Cluster,
	"URL of an SFTP server that receives a copy of every uploaded file, such as sftp://muster@files.example.com/srv/muster. On that server, authorize the SSH public key shown by muster file key. Empty: no copies.")

// checkCopies is simple and our own: every node applies it to the same entry.
func checkCopies(text string) error {
	rest, ok := strings.CutPrefix(text, "sftp://")
	user, rest, at := strings.Cut(rest, "@")
	host, dir, _ := strings.Cut(rest, "/")
	switch {
	case text == "":
		return nil
	case strings.Contains(user, ":") || strings.Contains(rest, "@"):
		return errors.New("must have no password: muster file secret copies sets it")
	case !ok || !at || user == "" || host == "" || strings.Trim(dir, "/.~") == "" || strings.ContainsAny(text, "?#%\\") || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r == 0x7f }):
		return errors.New("must be as sftp://muster@files.example.com/srv/muster; /~/muster is a folder below the user's own")
	}
	return nil
}

// nobody owns what waits for a copy outside: its ids stand in the table of owners a second time, under this name. A table of
// its own would be one that releases before it do not compare.
const nobody = ""

// Uncopied calls fn for the files that wait for a copy outside, until it returns false.
func Uncopied(r fsm.Reader, fn func(File) bool) {
	for key := range owned.Keys(r, nobody) {
		if f, ok := Get(r, key.ID); ok && !fn(f) {
			return
		}
	}
}

// WaitsForCopy reports whether a file has no copy outside yet, and shall have one.
func WaitsForCopy(r fsm.Reader, id string) bool { return owned.Has(r, ownedKey{nobody, id}) }

// CopiedEntry says that files have their copies outside, at most MaxFiles.
func CopiedEntry(ids ...string) *log.Entry {
	return log.New(log.FileCopied, &filespb.Copied{Ids: ids})
}

func copied(tx *fsm.Tx, body *filespb.Copied) error {
	if len(body.Ids) > MaxFiles {
		return fault.New(fault.TooLarge, "file.copied", "", "too many files at once")
	}
	for _, id := range body.Ids {
		owned.Delete(tx, ownedKey{nobody, id})
	}
	return nil
}

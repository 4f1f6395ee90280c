package state

import (
	"slices"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/log"
)

// ended lists the accounts that release 1.9 or earlier deleted. That ended the downloads of their files, which a later
// deletion does not. The files return with the account, or are deleted with it.
var ended = fsm.NewTable[[]byte, []byte]("files.ended", fsm.ByKey(1, fsm.WithPurge, fsm.Internal)).Since(log.DiscreetRaise) // alias → nothing

// DownloadEnded reports whether the owner's deletion has ended the download of a file.
func DownloadEnded(r fsm.Reader, f File) bool { return hasEnded(r, f.Owner) }

func hasEnded(r fsm.Reader, owner string) bool {
	if !user.IsAlias(owner) {
		return false
	}
	_, listed := r.Get(ended, []byte(owner))
	return listed
}

// keepDownloadsEnded fills ended, unless release 2.0 has served the data, and with it all these files.
//
// A member's row tells that: a node of this release commits no start below log.ServingVersion if its row has that version.
func keepDownloadsEnded(tx *fsm.Tx, from, to log.ClusterVersion) {
	hadAliases := from >= user.SinceAccountIDs && from < log.LastingFiles
	ran20 := func(n cluster.Node) bool { return n.NewestVersion == log.LastingFiles }
	if !hadAliases || to < log.DiscreetRaise || slices.ContainsFunc(cluster.Nodes(tx), ran20) {
		return
	}

	tx.Scan(usages, nil, nil, func(owner, _ []byte) bool {
		if user.IsAlias(string(owner)) {
			tx.Put(ended, owner, nil)
		}
		return true
	})
}

// moveEnded follows a change of the files' owner. A restored account has a JID again, so its downloads resume.
func moveEnded(tx *fsm.Tx, from, to string) {
	if !hasEnded(tx, from) {
		return
	}

	tx.Delete(ended, []byte(from))
	if user.IsAlias(to) {
		tx.Put(ended, []byte(to), nil)
	}
}

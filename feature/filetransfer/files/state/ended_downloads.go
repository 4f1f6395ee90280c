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
var ended = fsm.NewTable[string, fsm.None]("files.ended", fsm.ByKey(1, fsm.WithPurge, fsm.Internal)).Since(log.DiscreetRaise) // by alias

// DownloadEnded reports whether the owner's deletion has ended the download of a file.
func DownloadEnded(r fsm.Reader, f File) bool { return hasEnded(r, f.Owner) }

func hasEnded(r fsm.Reader, owner string) bool { return user.IsAlias(owner) && ended.Has(r, owner) }

// keepDownloadsEnded fills ended, unless release 2.0 has served the data, and with it all these files.
//
// A member's row tells that: a node of this release commits no start below log.ServingVersion if its row has that version.
func keepDownloadsEnded(tx *fsm.Tx, from, to log.ClusterVersion) {
	hadAliases := from >= user.SinceAccountIDs && from < log.LastingFiles
	ran20 := func(n cluster.Node) bool { return n.NewestVersion == log.LastingFiles }
	if !hadAliases || to < log.DiscreetRaise || slices.ContainsFunc(cluster.Nodes(tx), ran20) {
		return
	}

	for owner := range usages.Keys(tx) {
		if user.IsAlias(owner) {
			ended.Add(tx, owner)
		}
	}
}

// moveEnded follows a change of the files' owner. A restored account has a JID again, so its downloads resume.
func moveEnded(tx *fsm.Tx, from, to string) {
	if !hasEnded(tx, from) {
		return
	}

	ended.Delete(tx, from)
	if user.IsAlias(to) {
		ended.Add(tx, to)
	}
}

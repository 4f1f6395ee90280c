package state

import (
	"slices"
	"time"

	"muster/feature/records/state/compliancepb"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/log"
)

// Release 2.0 marks a hold as secured without its duty conversations and acknowledgements, and does not record them. So each
// hold is secured again once no node runs that release, and at the raise, which also follows the restore of its backups.
//
// At cluster version 10, the pending release of a hold without a name says that this has begun. Release 2.0 ignores that row.

func securedAgain(control fsm.Reader) bool { return LimitTable.Has(control, releasePrefix) }

func atRelease20(control fsm.Reader) bool {
	return cluster.AtLeast(control, log.Departments) && !cluster.AtLeast(control, log.DutyParties)
}

func runsRelease20(control fsm.Reader) bool {
	return slices.ContainsFunc(cluster.Nodes(control), func(n cluster.Node) bool { return n.Up && n.NewestVersion == log.Departments })
}

// mayLackConversations reports whether holds that are marked as secured may lack messages.
func mayLackConversations(control fsm.Reader) bool {
	return atRelease20(control) && HasHadDuties(control) && (!securedAgain(control) || runsRelease20(control))
}

// SecureAgainEntries returns the entries that are due, to be proposed together.
func SecureAgainEntries(control fsm.Reader) (all []*log.Entry) {
	if !atRelease20(control) || securedAgain(control) != runsRelease20(control) {
		return nil
	}
	if securedAgain(control) { // a node was rolled back
		return []*log.Entry{ForgetReleaseEntry("")}
	}

	for _, h := range Holds(control) {
		all = append(all, AdoptHoldEntry(Hold{Name: h.Name, JIDs: h.JIDs[:1], Time: h.Time})) // it does not revive a released hold
	}
	return append(all, BeginReleaseEntry("", time.Time{}))
}

// LosesConversations reports whether the deletion of a duty would separate its JID from records or held messages.
func LosesConversations(control fsm.Reader) bool {
	return atRelease20(control) && (RecordedNoted(control) || len(Holds(control)) > 0)
}

func secureAgain(tx *fsm.Tx, from, to log.ClusterVersion) {
	if from != log.Departments || to < log.DutyParties {
		return
	}

	LimitTable.Delete(tx, releasePrefix)
	HoldTable.Range(tx).Update(tx, func(h *compliancepb.Hold) bool {
		h.Revision, h.Secured = tx.Index(), false
		return true
	})
}

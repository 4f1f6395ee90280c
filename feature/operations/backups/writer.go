package backups

import (
	"slices"

	"muster/feature/operations/backups/state"
)

// candidate is a node with a schedule, as far as the choice of the writer needs it.
type candidate struct {
	node        uint32
	up, failing bool
	repository  string // ID; "" if the node has recorded none
	daily       string
}

// runsSchedule reports whether this node writes, verifies and expires the full backups of its repository.
func (f *Feature) runsSchedule() bool {
	if !f.scheduled() {
		return false
	}

	var all []candidate
	for _, n := range state.Scheduled(f.r.State()) {
		a := f.attachment(n.ID)
		daily := state.Daily.Get(f.r.State(), n.ID)
		all = append(all, candidate{node: n.ID, up: n.Up, failing: a.Failing, repository: a.Repository, daily: daily})
	}

	self := candidate{node: f.r.Node(), repository: f.attachment(f.r.Node()).Repository, daily: f.r.Live().String(state.Daily)}
	return isWriter(self, all, f.storedIDs(), f.destination() != "")
}

// storedIDs returns the repository IDs that this node last saw at its location.
func (f *Feature) storedIDs() []string {
	if found := f.found.Load(); found != nil {
		return *found
	}
	return nil
}

// isWriter reports whether self is the first node of its repository that is up and can open it. A stable choice matters,
// because nodes share no SSTables. All nodes share a remote repository.
//
// storedIDs are the IDs in self's repository. Nodes that created it at the same time have recorded different IDs until
// their next check, but each stored its ID there before it recorded it.
func isWriter(self candidate, all []candidate, storedIDs []string, remote bool) bool {
	var sharing []candidate
	for _, c := range all {
		bothStored := slices.Contains(storedIDs, self.repository) && slices.Contains(storedIDs, c.repository)
		sameID := c.repository == self.repository || bothStored
		sameFolder := self.repository != "" && sameID && c.daily == self.daily
		if remote || sameFolder {
			sharing = append(sharing, c)
		}
	}
	if len(sharing) <= 1 {
		return true
	}

	up := slices.DeleteFunc(sharing, func(c candidate) bool { return !c.up })
	able := slices.IndexFunc(up, func(c candidate) bool { return !c.failing })
	return len(up) > 0 && up[max(able, 0)].node == self.node
}

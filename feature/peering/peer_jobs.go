package peering

import (
	"muster/router"
	"muster/router/jobs"
)

// PerPeer returns job with one key for each peer: the peer's ID. The keys are woken when the peers or their
// reachability change, and wait while peering is suspended after a restore.
func (f *Feature) PerPeer(job router.Job, forPeer func(Peer) router.Job) router.Job {
	if job.Wake == nil {
		job.Wake = jobs.NewSignal()
	}
	wake := job.Wake
	f.OnChange(wake.Send)
	f.OnPeer(func(Peer, bool) { wake.Send() })
	job.Keys = func() map[string]router.Job {
		keys := map[string]router.Job{}
		for _, p := range f.Peers() {
			key := forPeer(p)
			key.Name, key.Attrs, key.AfterRestore = "peer "+p.Name, []any{"peer", p.Name}, true
			keys[p.ID] = key
		}
		return keys
	}
	return job
}

package router

import (
	"muster/router/jobs"
)

// Job is background work; see package jobs.
type Job = jobs.Job

// Jobs returns the runner of this node's jobs.
func (r *Router) Jobs() *jobs.Runner { return r.jobs }

// placeJobs starts the jobs that are assigned to this node, and stops the others.
func (r *Router) placeJobs() {
	r.jobs.Place(r.ctx, &r.wg, func(key string) bool {
		_, where := r.locateService("job/" + key)
		return where == here
	})
}

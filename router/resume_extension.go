package router

import "time"

// A client that the cluster turns away cannot resume in time, and its new login would cost more than the resumption.
// Nobody knows whose connection was closed before TLS, so all sessions that await resumption get more time.
const (
	retryTime        = 2 * time.Minute // in which a refused client tries again, even from a hidden browser tab
	maxResumeTimeout = 3               // with the extension, in multiples of ResumeTimeout
)

// NoteClientsRefused records that some node turns clients away now, or that none is ready for them.
func (r *Router) NoteClientsRefused() { r.clientsRefused.Store(new(time.Now())) }

// ResumeExtension returns for how long past its timeout a disconnected session is kept at present.
func (r *Router) ResumeExtension() time.Duration {
	refused, timeout := r.clientsRefused.Load(), r.live.Duration(ResumeTimeout)
	if refused == nil || time.Since(*refused) > min(retryTime, timeout) {
		return 0
	}
	return (maxResumeTimeout - 1) * timeout
}

// LongestAbsence returns for how long a resuming client can have been away: an extended timeout before its node's
// crash, and another after it.
func (r *Router) LongestAbsence() time.Duration {
	return 2 * maxResumeTimeout * r.live.Duration(ResumeTimeout)
}

package directory

import (
	"context"
	"sync"
	"time"

	"muster/feature/identity/directory/state"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/process/metric"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/monitor/health"
)

// callUserSync asks the node that runs the job for its status, and with a request also to synchronize now.
const callUserSync rpc.Node[*PollRequest, *UserStatus] = "directory.users"

const (
	syncWait     = 8 * time.Second // for which directory.sync-users waits for the result
	syncWaitStep = 250 * time.Millisecond
)

// UserCounts is the progress or result of a synchronization.
type UserCounts struct{ Entries, Created, Updated, Renamed, Skipped int }

// UserStatus is the output of directory.users and directory.sync-users.
type UserStatus struct {
	operation.Sentence
	Problem string `json:"problem,omitempty"`
	Running bool   `json:"running,omitempty"`
	operation.Verdict
	Skipped []UserChange `json:"skipped,omitempty"`
	operation.Overflow
}

// syncing is the state of user synchronization on this node.
type syncing struct {
	mu sync.Mutex
	syncState
}

type syncState struct {
	here, running  bool
	requested      *PollRequest
	counts         UserCounts
	skipped        []UserChange
	err            error
	ended, success time.Time
}

// reset is called when the job starts or stops on this node.
func (s *syncing) reset(here bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.syncState = syncState{here: here}
}

func (s *syncing) get() syncState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.syncState
}

// request asks for a run, if the job is on this node.
func (s *syncing) request(confirm bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requested = &PollRequest{confirm || s.requested != nil && s.requested.Confirm}
}

// begin starts a run if one is requested or due.
func (s *syncing) begin(interval time.Duration) (begun, confirmed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		interval = min(interval, syncRetry)
	}
	if s.requested == nil && (interval == 0 || time.Since(s.ended) < interval) {
		return false, false
	}
	confirmed = s.requested != nil && s.requested.Confirm
	s.requested, s.running, s.counts = nil, true, UserCounts{}
	return true, confirmed
}

func (s *syncing) progress(c UserCounts) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts = c
}

func (s *syncing) end(run *syncRun, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running, s.counts, s.skipped, s.err, s.ended = false, run.counts, run.skipped[:min(len(run.skipped), maxListed)], err, time.Now()
	if err == nil {
		s.success = s.ended
	}
}

func (f *Feature) answerUserSync(in *PollRequest) *UserStatus {
	if in != nil {
		f.syncing.request(in.Confirm)
	}
	s := f.syncing.get()
	if !s.here {
		return nil
	}
	var out UserStatus
	switch c := s.counts; {
	case s.running:
		out.Text, out.Running = textUsersRunning.Text(c.Entries, c.Created, c.Updated, c.Renamed), true
	case s.requested != nil || s.ended.IsZero() && f.syncsUsers():
		out.Text, out.Running = textUsersRunning.Text(0, 0, 0, 0), true
	case s.ended.IsZero():
		out.Text = textUsersOff.Text()
	case s.err != nil:
		out.Text, out.Failed, out.Skipped = textUsersFailed.Text(fault.Public(s.err)), true, s.skipped
	default:
		out.Text = textUsersDone.Text(s.ended.UTC().Format(time.DateTime), c.Entries, c.Created, c.Updated, c.Renamed, c.Skipped)
		out.Skipped, out.More = s.skipped, c.Skipped > len(s.skipped)
	}
	if _, held := state.Losses(f.router.State(), time.Now()); held > 0 {
		out.Problem = textUsersHeld.Text(held)
	}
	return &out
}

func (f *Feature) callUserSync(ctx context.Context, in *PollRequest) *UserStatus {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	for _, out := range f.router.CallNodes(ctx, callUserSync, in) {
		if out != nil {
			return out
		}
	}
	return &UserStatus{Text: textUsersNoNode.Text(), Failed: true}
}

func (f *Feature) userStatus(ctx context.Context, _ *operation.None) (*UserStatus, error) {
	if err := f.checkSync(); err != nil && !f.syncsUsers() {
		return &UserStatus{Text: textUsersOff.Text()}, nil
	}
	return f.callUserSync(ctx, nil), nil
}

func (f *Feature) syncUsersNow(ctx context.Context, in *PollRequest) (*UserStatus, error) {
	if err := f.checkSync(); err != nil {
		return nil, err
	}
	out := f.callUserSync(ctx, in)
	for end := time.Now().Add(syncWait); out.Running && time.Now().Before(end) && pause.UntilTick(ctx, syncWaitStep) == nil; {
		out = f.callUserSync(ctx, nil)
	}
	if out.Failed {
		return nil, fault.New(fault.Unavailable, "directory.sync-users", "", out.Text)
	}
	return out, nil
}

func (f *Feature) userAlarms() []health.Alarm {
	if s := f.syncing.get(); s.err != nil && f.syncsUsers() {
		return []health.Alarm{alarmUsers.Alarm(textUsersFailed.Text(fault.Public(s.err)))}
	}
	return nil
}

func (f *Feature) userMetrics() []metric.Sample {
	if s := f.syncing.get(); !s.success.IsZero() && f.syncsUsers() {
		return []metric.Sample{metric.Gauge("muster_directory_users_age_seconds", "Time since the last successful LDAP user synchronization.", time.Since(s.success).Seconds())}
	}
	return nil
}

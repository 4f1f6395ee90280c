package node

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"muster/internal/storage/smallfile"
	"muster/replication"
	"muster/router/jobs"
)

// Each node removes deleted data from its files on its own. It marks the position of its logs, and scrubs up to there a
// day later, when the other nodes and the log archive have long had those records. Deleted data thus stays for at most
// scrubEvery plus scrubDelay (docs/operator/retention.md).
const (
	scrubEvery = 29 * 24 * time.Hour // longer than backups are retained by default, so that they hold the archive at most twice
	scrubDelay = 24 * time.Hour
	scrubPoll  = 10 * time.Minute
	scrubFile  = "erasure.json"
)

// scrubMark is the content of scrubFile, so that restarts do not postpone a scrub.
type scrubMark struct {
	Time    time.Time `json:"time"`
	Control uint64    `json:"control"` // 0 once that log is scrubbed
	Message uint64    `json:"message"`
}

func (n *Node) scrubJob() jobs.Job {
	return jobs.Job{Name: "erasure", Where: jobs.EveryNode, Every: scrubPoll, Delayed: true,
		FirstRetry: scrubPoll, MaxRetry: time.Hour, Event: "erasure_failed",
		Step: func(ctx context.Context) (bool, error) { return false, n.scrubIfDue(ctx, time.Now()) }}
}

func (n *Node) scrubIfDue(ctx context.Context, now time.Time) (err error) {
	path := n.o.FS.PathJoin(n.o.Config.Data, scrubFile)
	var stored scrubMark
	_ = smallfile.ReadJSON(n.o.FS, path, &stored) // a missing or damaged mark is replaced

	mark, age := stored, now.Sub(stored.Time)
	if age >= scrubDelay {
		err = n.scrub(ctx, &mark)
	}
	if ctx.Err() == nil && (age >= scrubEvery || age < 0) { // also after a failure, which must not hold up the other log
		mark = scrubMark{now, n.group.Applied(), n.messages.Applied()}
	}
	if mark == stored {
		return err
	}

	text, _ := json.Marshal(mark) // cannot fail: numbers and a time
	return errors.Join(err, smallfile.WriteDurable(n.o.FS, path, text))
}

// scrub clears the index of each log that it has scrubbed.
func (n *Node) scrub(ctx context.Context, mark *scrubMark) error {
	if mark.Control == 0 && mark.Message == 0 {
		return nil
	}
	if err := n.presence.Scrub(ctx, ctx.Err); err != nil {
		return err
	}
	return errors.Join(n.scrubLog(ctx, n.group, &mark.Control), n.scrubLog(ctx, n.messages, &mark.Message))
}

func (n *Node) scrubLog(ctx context.Context, g *replication.Group, index *uint64) error {
	if *index == 0 {
		return nil
	}

	began := time.Now()
	if err := g.Scrub(ctx, *index); err != nil {
		return err
	}
	n.logger.Info("erasure_finished", "log", g.Name(), "index", *index, "first_retained", g.Status().FirstLog, "took", time.Since(began))
	*index = 0
	return nil
}

package peering

import (
	"context"
	"strconv"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/phrase"
	"muster/internal/rpc"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

const (
	methodVersion rpc.Peer[rpc.None, string] = "cluster.version" // in decimal

	versionEvery = time.Minute
)

var (
	alarmVersion = health.DeclareAlarm(health.Condition{Name: "peer-version/PEER", Scope: health.Cluster, Severity: health.Warning,
		Title: "Peer %s runs an unsupported release", Page: "peers",
		Effect: "A peer cluster runs a release older than 2.0, which this release does not support as a peer.",
		Remedy: "Upgrade the peer to release 2.0 or later. Any cluster version of those releases will do."})

	textPeerOutdated = phrase.New("alarm.peer-outdated", "peer %s runs a release older than 2.0, so ethical walls and user moves between the clusters can fail; upgrade the peer")
)

func (f *Feature) serveVersion(context.Context, Peer, rpc.None) (string, error) {
	info, _ := cluster.Get(f.router.State())
	return strconv.FormatUint(uint64(info.Version), 10), nil
}

// versionJob asks each peer for its cluster version, which only releases from 2.0 on report. An unreachable peer has its own alarm.
func (f *Feature) versionJob() router.Job {
	return f.PerPeer(router.Job{Name: "peer-version", Where: jobs.ControlLeader}, func(p Peer) router.Job {
		return router.Job{Every: versionEvery, Event: "peer_version_unknown", OwnAlarm: true,
			Begin: func() func() { return func() { f.outdated.Delete(p.ID) } },
			Step:  func(ctx context.Context) (bool, error) { return false, f.askVersion(ctx, p.ID) }}
	})
}

func (f *Feature) askVersion(ctx context.Context, peerID string) error {
	_, err := methodVersion.Call(ctx, f, peerID, rpc.None{})
	switch {
	case err == nil:
		f.outdated.Delete(peerID)
	case fault.Is(err, fault.NotSupported):
		f.outdated.Store(peerID, true)
	default:
		return jobs.ErrSkipped
	}
	return nil
}

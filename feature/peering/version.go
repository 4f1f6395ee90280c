package peering

import (
	"context"
	"strconv"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/phrase"
	"muster/log"
	"muster/monitor"
	"muster/router"
	"muster/router/jobs"
)

const (
	methodVersion = "cluster.version"
	versionEvery  = time.Minute
)

// unreported is the version of a peer whose release does not know methodVersion.
const unreported log.ClusterVersion = 0

var (
	alarmVersion = monitor.DeclareAlarm("peer-version/PEER", monitor.Warning,
		"A peer cluster is below cluster version 9, or its release is older than 2.0 and does not report its version. Below version 9, ethical walls, user moves and file retention between the clusters can fail.",
		"Upgrade the peer to this release. Until then it must run release 1.9, after `muster cluster version raise`.")

	textVersionLow        = phrase.New("alarm.peer-version-low", "peer %s has cluster version %d, and peering requires %d; upgrade the peer to this release")
	textVersionUnreported = phrase.New("alarm.peer-version-unreported", "peer %s runs a release before 2.0, which does not report its cluster version. Peering requires version %d: upgrade the peer to this release, and until then to 1.9 with muster cluster version raise")
)

func (f *Feature) serveVersion(context.Context, Peer, []byte) ([]byte, error) {
	info, _ := cluster.Get(f.router.State())
	return strconv.AppendUint(nil, uint64(info.Version), 10), nil
}

// versionJob asks each peer for its cluster version. An unreachable peer has its own alarm.
func (f *Feature) versionJob() router.Job {
	return f.PerPeer(router.Job{Name: "peer-version", Where: jobs.ControlLeader}, func(p Peer) router.Job {
		return router.Job{Every: versionEvery, Event: "peer_version_unknown", OwnAlarm: true,
			Begin: func() func() { return func() { f.versions.Delete(p.ID) } },
			Step:  func(ctx context.Context) (bool, error) { return false, f.askVersion(ctx, p.ID) }}
	})
}

func (f *Feature) askVersion(ctx context.Context, peerID string) error {
	reply, err := f.Call(ctx, peerID, methodVersion, nil)
	if fault.Is(err, fault.NotSupported) {
		f.versions.Store(peerID, unreported)
		return nil
	} else if err != nil {
		return jobs.ErrSkipped
	}

	version, err := strconv.ParseUint(string(reply), 10, 32)
	if err != nil {
		return fault.Wrap(err, fault.BadRequest, methodVersion, peerID)
	}
	f.versions.Store(peerID, log.ClusterVersion(version))
	return nil
}

// versionProblem says why a peer's cluster version may be too low; "" if it is not, or this node has not asked.
func (f *Feature) versionProblem(p Peer) string {
	stored, asked := f.versions.Load(p.ID)
	version, _ := stored.(log.ClusterVersion)
	switch {
	case !asked || version >= log.ServingVersion:
		return ""
	case version == unreported:
		return textVersionUnreported.Text(p.Name, log.ServingVersion)
	}
	return textVersionLow.Text(p.Name, version, log.ServingVersion)
}

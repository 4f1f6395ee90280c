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
		"Run `muster cluster version` on the peer. At version 9, nothing is wrong, and the alarm ends when the peer is upgraded to 2.0. Below 9, upgrade the peer to 1.9 and run `muster cluster version raise` there.")

	textVersionLow        = phrase.New("alarm.peer-version-low", "peer %s has cluster version %d, and peering requires %d; upgrade the peer to this release")
	textVersionUnreported = phrase.New("alarm.peer-version-unreported", "the cluster version of peer %s is unknown, because releases before 2.0 do not report it. Check with muster cluster version on the peer that it is at least %d, which peering requires. This alarm ends when the peer is upgraded to 2.0")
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

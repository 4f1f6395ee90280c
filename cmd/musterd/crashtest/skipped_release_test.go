//go:build crash && linux

package crashtest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"muster/log"
)

// TestSkippedRelease upgrades one node of the release before the latest straight to this build, while users chat. The
// others must keep serving, and each of the two ways that the alarm names must finish the upgrade.
func TestSkippedRelease(t *testing.T) {
	older, latest := buildRelease(t, 2), buildRelease(t, 1)
	for _, c := range []struct {
		name       string
		lostMember bool
		version    log.ClusterVersion // afterwards
		finish     func(u *upgrade)
	}{
		{"by way of the latest release", false, log.ServingVersion, func(u *upgrade) { u.rollThrough(older, latest) }},
		{"all nodes stopped", false, log.NewestVersion, (*upgrade).replaceAll},
		{"by way of the latest release, with a lost member", true, log.ServingVersion, func(u *upgrade) {
			u.removeLost()
			u.rollThrough(older, latest)
		}},
		{"all nodes stopped, with a lost member", true, log.NewestVersion, func(u *upgrade) {
			u.replaceAll()
			u.expectBothWays(u.nodes[0], "three")
			u.removeLost()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster := newFolder(t)
			cluster.bin = older
			cluster.found(t, "one", "two", "three")

			u := newUpgrade(cluster)
			u.whileChatting(func() {
				u.check("none")
				if c.lostMember {
					u.nodes[2].kill()
				}
				u.upgradeFirstTooFar()

				c.finish(u)
				for _, n := range u.nodes {
					n.awaitReady(readyTime)
				}
				u.expectVersion(c.version)
				u.check("all")
			})
		})
	}
}

// upgradeFirstTooFar starts the first node with this build, and checks that the others serve without it.
func (u *upgrade) upgradeFirstTooFar() {
	u.t.Helper()
	first := u.nodes[0]
	first.stop()
	first.bin = bin
	first.start()

	u.expectBothWays(first, "two", "three")
	if ready, _, _ := first.ready(); ready {
		u.t.Errorf("%s serves beside older nodes", first.name)
	}
	u.expectVersion(log.ServingVersion - 1)

	offline := func(d *device) bool { return !d.online() }
	if !eventually(readyTime, 100*time.Millisecond, func() bool { return !slices.ContainsFunc(u.devices, offline) }) {
		u.t.Errorf("clients stay offline beside %s", first.name)
	}
	for _, n := range u.nodes[1:] {
		if n.running() {
			n.awaitReady(readyTime)
			u.change(n, n)
		}
	}
	u.stage++
}

// expectBothWays waits for the alarm that names the outdated nodes and both ways to finish the upgrade.
func (u *upgrade) expectBothWays(n *node, outdated ...string) {
	u.t.Helper()
	u.expectAlarms(n, "version-unsupported", "on "+strings.Join(outdated, ", ")+" is older",
		"reinstall the earlier release here and upgrade all nodes to", "stop all nodes", "muster node remove")
}

// rollThrough returns the first node to the older release. It then installs the latest on one node after the other, and
// then this build.
func (u *upgrade) rollThrough(older, latest string) {
	u.t.Helper()
	u.replace(u.nodes[0], older)
	for _, programs := range []string{latest, bin} {
		for _, n := range u.nodes {
			u.replace(n, programs)
		}
	}
}

// replaceAll stops all running nodes, and starts them with this build.
func (u *upgrade) replaceAll() {
	u.t.Helper()
	running := slices.DeleteFunc(slices.Clone(u.nodes), func(n *node) bool { return !n.running() })
	for _, n := range running {
		n.stop()
	}
	for _, n := range running {
		n.bin = bin
		n.start()
	}
}

// removeLost removes the last node, which is dead, through the first.
func (u *upgrade) removeLost() {
	u.t.Helper()
	last := len(u.nodes) - 1
	u.nodes[0].mustMuster("node", "remove", u.nodes[last].name)
	u.nodes = u.nodes[:last]
}

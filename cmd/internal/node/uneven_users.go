package node

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/phrase"
	"muster/log"
	"muster/monitor/health"
)

const (
	unevenUsers   = 100       // to be moved; fewer make no difference to a node's load
	unevenPercent = 10        // of all users to be moved; one empty node of six is 17 %
	unevenDelay   = time.Hour // for planned work that passes through an imbalance, such as replacing a node
)

var (
	alarmUneven = health.DeclareAlarm(health.Condition{Name: "users-uneven", Scope: health.Cluster, Severity: health.Warning,
		Title: "Users are spread unevenly across the nodes", Page: "nodes", Action: "assign.rebalance",
		Effect: "Some nodes carry much more load than others, and their failure affects more users.",
		Remedy: "Run `muster assign rebalance`; users stay logged in. If the distribution is intended, pin the users with `muster assign user --node`."})

	textUneven = phrase.New("alarm.users-uneven", "users are spread unevenly across the nodes (%s); run muster assign rebalance")
)

// imbalance watches how the users are spread. Only the health poll uses it.
type imbalance struct{ since time.Time }

// alarms skips the delay if the alarm is active in the cluster, so that it outlasts a rolling restart.
func (b *imbalance) alarms(r fsm.Reader, now time.Time, active []health.Alarm) []health.Alarm {
	if !isUneven(r) {
		b.since = time.Time{}
		return nil
	}

	if b.since.IsZero() {
		b.since = now
	}
	raised := slices.ContainsFunc(active, func(a health.Alarm) bool { return a.Is(alarmUneven) })
	if !raised && now.Sub(b.since) < unevenDelay {
		return nil
	}

	var shares []string
	counts := cluster.Counts(r)
	for _, peer := range cluster.Serving(cluster.Nodes(r)) {
		shares = append(shares, fmt.Sprintf("%s: %d", peer.Name, counts[peer.ID]))
	}
	return []health.Alarm{alarmUneven.Alarm(textUneven.Text(strings.Join(shares, ", ")))}
}

// isUneven reports whether many users should move and nothing is about to move them. Pinned users are where they belong.
func isUneven(r fsm.Reader) bool {
	moves := cluster.Unbalanced(r)
	if moves < unevenUsers || !cluster.AtLeast(r, log.JoinRebalancing) { // before, nobody can be pinned
		return false
	}

	users := 0
	for _, count := range cluster.Counts(r) {
		users += count
	}
	_, ordered := cluster.BalanceRequested(r)
	return moves*100 >= users*unevenPercent && !ordered && cluster.Mode(r) == cluster.Balanced
}

package main

import (
	"fmt"
	"math"
	"strings"

	"muster/internal/fault"
	"muster/internal/format/plural"
)

// Costs as docs/bench.md has them. A test compares the two.
const (
	costPresence = 8.2e-6 // s of CPU for a presence that reaches one client
	costText     = 1.9    // bytes on disk for one of a message
)

// Figures of the busiest node in make scale, as docs/chaos.md has them. A test compares the two.
const (
	scaleClients    = 12_500 // per node before the failure
	scaleMessageCPU = 1.5    // ms per message sent anywhere in the cluster
)

const failoverBasis = "Estimated from a failover of 12,500 users (docs/chaos.md), for 50 % CPU load in the busiest hour and all clients back within 30 seconds. Measure your hardware with musterbench scale."

// clientCosts are those of its figures that depend on the type of client.
type clientCosts struct {
	contacts           int // online, per user
	failoverCPU        int // s until the failed node's clients have resumed
	steadyMiB, peakMiB int
}

var (
	minimalClients = clientCosts{contacts: 50, failoverCPU: 32, steadyMiB: 1035, peakMiB: 1554}
	webChatClients = clientCosts{contacts: 69, failoverCPU: 94, steadyMiB: 2269, peakMiB: 3143}
)

// What is assumed where nobody says otherwise.
const (
	messageBytes   = 300       // of a message
	presenceAnHour = 6         // changes of each client: comes, goes, meetings, calls
	busyHours      = 8 * 250   // of a year, for the archive
	baseMemory     = 512 << 20 // of a node without anybody
	contactMemory  = 100       // bytes of a contact in memory and caches
	headroom       = 0.5       // share of the processors that may be busy in the busy hour
	stormTime      = 30.0      // s in which a failed node's clients must resume to stay online: session.resume_grace
)

// The reference product's classes of nodes, in users of a redundancy group, and its largest cluster.
var classes = []int{5_000, 15_000, 25_000}

const (
	maxClusterUsers = 75_000
	maxClusterNodes = 6
	warnShare       = 0.8
)

type sizeCmd struct {
	Users          int          `required:"" help:"Number of users."`
	ClientsPerUser float64      `default:"1.5" help:"Concurrent clients per user."`
	Contacts       int          `default:"75" help:"Roster contacts per user."`
	MessagesPer    float64      `name:"messages-per-hour" default:"25" help:"Messages per user in the busiest hour."`
	WebChat        bool         `help:"Plan for web chat users who are in several MUC rooms each. Default: clients that use only a roster and presence."`
	NoRedundancy   bool         `help:"Plan for up to 25,000 users on each node, without failover."`
	Witness        bool         `help:"Plan for two data centers, and a witness (a node that only votes) at a third site."`
	Storage        storageFlags `embed:""`
	JSON           bool         `help:"Print JSON."`
}

func (*sizeCmd) alone() {}

// size is what a cluster needs.
type size struct {
	Nodes               int      `json:"nodes"`
	Groups              int      `json:"groups"`
	Class               int      `json:"class"` // users of a redundancy group, as the reference product counts
	Sessions            int      `json:"sessions"`
	Messages            float64  `json:"messages_per_second"`
	Cores               int      `json:"cores_per_node"`
	MemoryBytes         int64    `json:"memory_bytes_per_node"`
	DiskBytes           int64    `json:"disk_bytes_per_node_and_year"`
	FailoverCores       int      `json:"failover_cores_per_node"`        // included in Cores
	FailoverMemoryBytes int64    `json:"failover_memory_bytes_per_node"` // included in MemoryBytes
	Warnings            []string `json:"warnings,omitempty"`

	storageSize
	Witness *witnessSize `json:"witness,omitempty"` // in addition to Nodes
}

// witnessSize is what a witness needs: it applies and stores both logs, but has no clients.
type witnessSize struct {
	Cores       int   `json:"cores"`
	MemoryBytes int64 `json:"memory_bytes"`
	VolumeBytes int64 `json:"volume_bytes"`
}

// check names the first flag that is out of range. NaN is in no range.
func (c *sizeCmd) check() error {
	for _, flag := range []struct {
		name, allowed string
		valid         bool
	}{
		{"users", "1 to 10000000", c.Users >= 1 && c.Users <= 10_000_000},
		{"clients-per-user", "greater than zero and at most 100", c.ClientsPerUser > 0 && c.ClientsPerUser <= 100},
		{"no-redundancy", "used without --witness", !c.NoRedundancy || !c.Witness},
		{"contacts", "0 to 100000", c.Contacts >= 0 && c.Contacts <= 100_000},
		{"messages-per-hour", "0 to 1000000", c.MessagesPer >= 0 && c.MessagesPer <= 1e6},
	} {
		if !flag.valid {
			return fault.New(fault.BadRequest, "size", flag.name, fmt.Sprintf("--%s must be %s", flag.name, flag.allowed))
		}
	}
	return c.Storage.check()
}

// Run says what nodes a cluster needs.
func (c *sizeCmd) Run(a *app) error {
	if err := c.check(); err != nil {
		return err
	}

	s := c.size()
	if c.JSON {
		return printJSON(a.out, s)
	}
	t := newTable(a.out)
	basis := failoverBasis
	if c.NoRedundancy {
		basis = standaloneBasis
		t.row("nodes", fmt.Sprintf("%d; without high availability, a failed node's users have no service", s.Nodes))
	} else {
		t.row("nodes", fmt.Sprintf("%d; any one may fail", s.Nodes))
		t.row("class", fmt.Sprintf("%s users in each redundancy group, of which there are %d", thousands(s.Class), s.Groups))
	}
	t.row("each node", fmt.Sprintf("%d cores, %s of memory, %s of fast disk for each year that messages are kept", s.Cores, humanBytes(s.MemoryBytes), humanBytes(s.DiskBytes)))
	if !c.NoRedundancy {
		t.row("failover", fmt.Sprintf("%d of these cores and %s of this memory are headroom for a failed node's users", s.FailoverCores, humanBytes(s.FailoverMemoryBytes)))
	}
	t.row("load", fmt.Sprintf("%s clients, %.1f messages a second in the busiest hour", thousands(s.Sessions), s.Messages))
	t.row("archive", humanBytes(s.ArchiveBytes)+" per node "+c.Storage.period(c.Storage.RetentionDays))
	if s.ComplianceBytes > 0 {
		t.row("compliance", humanBytes(s.ComplianceBytes)+" per node "+c.Storage.period(c.Storage.ComplianceDays))
	}
	t.row("volume", humanBytes(s.VolumeBytes)+" per node, with room for a snapshot transfer; add uploaded files")
	if w := s.Witness; w != nil {
		t.row("witness", fmt.Sprintf("%s, %s of memory, %s of fast disk", plural.Count(w.Cores, "core", "cores"), humanBytes(w.MemoryBytes), humanBytes(w.VolumeBytes)))
	}
	if s.BackupBytes > 0 {
		t.row("backups", fmt.Sprintf("%s per destination for %s, the next one and the archived logs", humanBytes(s.BackupBytes), plural.Count(c.Storage.BackupKeep, "full backup", "full backups")))
		t.row("deduplicated", humanBytes(s.DeduplicatedBackupBytes)+" instead, with backup.deduplicate")
	}
	if err := t.flush(); err != nil {
		return err
	}
	for _, w := range s.Warnings {
		fmt.Fprintln(a.out, "warning:", w)
	}
	fmt.Fprintln(a.out, "\n"+basis)
	return nil
}

func (c *sizeCmd) size() size {
	users := float64(c.Users)
	largest := classes[len(classes)-1]
	s := size{Groups: max(1, int(math.Ceil(users/float64(largest)))), Sessions: int(math.Ceil(users * c.ClientsPerUser)), Messages: users * c.MessagesPer / 3600}
	s.Nodes = max(3, 2*s.Groups) // fewer than three have no majority when one is down
	if c.Witness {
		s.Nodes = 2 * s.Groups
	}
	inGroup := int(math.Ceil(users / float64(s.Groups)))
	for _, class := range classes {
		if s.Class = class; inGroup <= class {
			break
		}
	}
	sessions, left := float64(s.Sessions), float64(s.Nodes-1)
	reached := sessions * presenceAnHour / 3600 * float64(c.Contacts) * c.ClientsPerUser
	busy := s.Messages*scaleMessageCPU/1000 + reached*costPresence/left
	costs := minimalClients
	if c.WebChat {
		costs = webChatClients
	}
	clients := sessions / float64(s.Nodes) / scaleClients                            // relative to the measurement
	contacts := max(1, float64(c.Contacts)*c.ClientsPerUser/float64(costs.contacts)) // likewise; TLS and the log cost the same with fewer
	s.FailoverCores = int(math.Ceil(clients * contacts * float64(costs.failoverCPU) / stormTime))
	s.Cores = max(1, int(math.Ceil(busy/headroom))) + s.FailoverCores
	s.FailoverMemoryBytes = int64(clients * float64(costs.peakMiB-costs.steadyMiB) * (1 << 20))
	memory := baseMemory + clients*float64(costs.peakMiB)*(1<<20) + users*float64(c.Contacts)*contactMemory
	s.MemoryBytes = int64(math.Ceil(memory/(1<<30))) << 30
	if c.NoRedundancy {
		c.sizeStandalone(&s, costs, reached)
	}
	s.DiskBytes = int64(min(users*c.MessagesPer*busyHours*messageBytes*costText, maxSizeResult))
	s.storageSize = c.Storage.storage(s.DiskBytes)
	if c.Witness {
		s.Witness = &witnessSize{Cores: max(1, int(math.Ceil(s.Messages*scaleMessageCPU/1000/headroom))), VolumeBytes: s.VolumeBytes,
			MemoryBytes: int64(math.Ceil((baseMemory+users*float64(c.Contacts)*contactMemory)/(1<<30))) << 30}
	}
	s.Warnings = c.warnings(s, inGroup)
	return s
}

func (c *sizeCmd) warnings(s size, inGroup int) (all []string) {
	limit := func(what string, have, most int) {
		switch {
		case have > most:
			all = append(all, fmt.Sprintf("%s: %s exceed the maximum of %s per cluster; deploy several peer clusters (docs/operator/peering.md)", what, thousands(have), thousands(most)))
		case float64(have) > warnShare*float64(most):
			all = append(all, fmt.Sprintf("%s: %s are %d %% of the limit of %s", what, thousands(have), 100*have/most, thousands(most)))
		}
	}
	limit("users", c.Users, maxClusterUsers)
	switch {
	case c.Users > maxClusterUsers:
	case c.NoRedundancy:
		limit("users of a node", inGroup, standaloneUsers)
	default:
		limit("users of a group", inGroup, s.Class)
	}
	if c.NoRedundancy && s.Nodes == 2 {
		all = append(all, "both of two nodes are needed for a quorum, so the failure of either stops all users; add a third node or a witness")
	}
	if s.Nodes > maxClusterNodes {
		all = append(all, fmt.Sprintf("a cluster has %d nodes at most", maxClusterNodes))
	}
	return all
}

// thousands writes a number as people read it.
func thousands(n int) string {
	text := fmt.Sprint(n)
	var parts []string
	for len(text) > 3 {
		parts = append([]string{text[len(text)-3:]}, parts...)
		text = text[:len(text)-3]
	}
	return strings.Join(append([]string{text}, parts...), ",")
}

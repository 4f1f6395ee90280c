// Package scale tests failover, fallback and a rolling restart on a local cluster with all users online.
//
// The coordinating process runs the nodes and the chatting clients, so that one clock and one ledger cover every
// message. Idle clients run in child processes, because open files are limited per process. The only caller is
// `musterbench scale`. Invariant: a run signals only its own children.
package scale

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/testbed"
	"muster/cmd/musterbench/webchat"
	"muster/internal/process/openfiles"
)

const (
	domain   = "load.test"
	password = "scale-secret"
	resource = "bench"

	nodeFiles = 500 // open files that a node needs besides client connections
)

// Dataset holds the parameters that determine the prepared data.
type Dataset struct {
	Nodes    int    `json:"nodes" help:"Run this many nodes (3 to 6)." default:"3"`
	Users    int    `json:"users" help:"Log in this many users." default:"37500"`
	Contacts int    `json:"contacts" help:"Give each user this many mutual contacts (an even number)." default:"50"`
	Rosters  string `json:"rosters" help:"Choose contacts among neighbors (ring) or pseudo-randomly (scattered)." enum:"ring,scattered" default:"ring"`
	History  int    `json:"history,omitempty" help:"Give each user's archive this many conversations of four messages, and each room as many messages, up to 100."`
}

// Behavior holds the parameters that make the clients more like real web chats.
type Behavior struct {
	Connect string `json:"connect" help:"Connect to the least loaded node (balancer), or with the web chat's keepalives and, up to the failover phase, its choice of node and timeouts (page)." enum:"balancer,page" default:"balancer"`
	Readers int    `json:"readers_percent" help:"Let this percentage of the users publish a read marker every minute."`
	Hidden  int    `json:"hidden_percent" help:"Let this percentage of the users reconnect as a hidden tab does."`

	HealthChecks bool `json:"health_checks,omitempty" help:"Let the balancer avoid a node for two seconds after its port has refused a connection."`
}

func (b Behavior) asPage() bool         { return b.Connect == "page" }
func (b Behavior) reads(user int) bool  { return user%100 < b.Readers }
func (b Behavior) hidden(user int) bool { return user%100 >= 100-b.Hidden }

// Options configures a run. The fields are the flags of `musterbench scale`.
type Options struct {
	Dataset
	Teams
	Behavior
	testbed.Options
	Login          string            `help:"Log in with a roster request and presence over direct TLS (minimal), or as the web chat does (webchat)." enum:"minimal,webchat" default:"minimal"`
	Certificate    string            `help:"Give the nodes a certificate with this type of key." enum:"ecdsa,rsa" default:"ecdsa"`
	AllHands       int               `help:"Let this many users join one room in the all-hands phase." default:"5000"`
	LargeGroup     int               `help:"Give the shared roster group of the large-group phase this many members." default:"1000"`
	PauseChat      bool              `help:"Send no messages during logins, failover, fallback and rolling, to measure their own costs."`
	QuietLogins    bool              `help:"Send no messages during the initial logins only, to reach the later phases sooner."`
	Profile        time.Duration     `help:"Save each node's CPU profile of this much of each phase, at most 1m, in DATA/run. 0: none."`
	PrepareOnly    bool              `help:"Prepare the data and exit."`
	RaiseVersion   bool              `help:"Raise the cluster version first, for data that an older release prepared."`
	Data           string            `help:"Keep the prepared data and the last run in this directory (default: a temporary one)." placeholder:"DIR"`
	CPULimit       int               `help:"Let the nodes run for only this percentage of the time in the stall, drop and failover phases. 0: no limit."`
	Phases         []string          `help:"Select phases; logins always runs." enum:"baseline,large-group,logins,steady,all-hands,stall,drop,failover,fallback,rolling" default:"baseline,steady,failover,fallback,rolling"`
	Set            map[string]string `help:"Change a cluster setting for this run." placeholder:"NAME=VALUE"`
	Chatters       int               `help:"Let this many users chat." default:"400"`
	Rate           float64           `help:"Send this many messages per second in total." default:"200"`
	PresenceRate   float64           `help:"Send this many presence updates per second in total." default:"5"`
	TypingRate     float64           `help:"Let this many chatting users per second begin to type in the steady phase."`
	CallRate       float64           `help:"Begin this many phone calls per second in the steady phase, and publish their line state over SIP."`
	Logins         int               `help:"Limit concurrent initial logins." default:"40"`
	Reconnects     int               `help:"Limit concurrent reconnections of idle clients. 0: no limit."`
	Steady         time.Duration     `help:"Measure the baseline and the steady state for this long." default:"20s"`
	Settle         time.Duration     `help:"Extend the other phases by this long to include background work." default:"5s"`
	FallbackDelay  time.Duration     `help:"Set ha.fallback_delay." default:"3s"`
	Timeout        time.Duration     `help:"Fail if a condition of a phase is not met within this time." default:"10m"`
	Drain          time.Duration     `help:"Wait at most this long for outstanding messages, pings and presence." default:"60s"`
	FollowProgress bool              `help:"Count --timeout and --drain from the last progress, such as another client coming online."`
	MaxLatency     time.Duration     `help:"Fail if a message takes longer. 0: no limit."`
}

func (o Options) selected(phase string) bool { return slices.Contains(o.Phases, phase) }

func (o Options) web() bool { return webchat.Pages[o.Login] != nil }

func (o Options) check() error {
	switch {
	case o.Nodes < 3 || o.Nodes > 6:
		return errors.New("--nodes must be 3 to 6: the cluster needs a quorum with one node down")
	case o.Contacts < 0 || o.Contacts%2 != 0 || o.Contacts >= o.Users:
		return errors.New("--contacts must be even and less than --users")
	case o.Chatters < 2 || o.Chatters > min(o.Users, clientsPerWorker):
		return fmt.Errorf("--chatters must be 2 to %d", min(o.Users, clientsPerWorker))
	case o.Rate <= 0 || o.Logins < 1 || o.PresenceRate < 0 || o.Reconnects < 0:
		return errors.New("--rate and --logins must be positive; --presence-rate and --reconnects must not be negative")
	case o.TypingRate < 0 || o.CallRate < 0 || o.CallRate*callTime.Seconds() > float64(o.Users):
		return errors.New("--typing-rate and --call-rate must not be negative; --call-rate must be at most a tenth of --users")
	case o.TypingRate+o.CallRate > 0 && !o.selected("steady"):
		return errors.New("--typing-rate and --call-rate require the steady phase")
	case o.Rooms < 0 || o.GroupSize < 0 || o.Rooms > 0 && o.RoomSize < 1:
		return errors.New("--rooms and --group-size must not be negative; --room-size must be positive")
	case o.Rooms > 0 && !o.web():
		return errors.New("--rooms requires --login webchat: the minimal login joins no rooms")
	case o.History < 0 || o.History > min(maxHistory, o.Users-1):
		return fmt.Errorf("--history must be 0 to %d", min(maxHistory, o.Users-1))
	case o.CPULimit < 0 || o.CPULimit > 100:
		return errors.New("--cpu-limit must be 0 to 100")
	case min(o.Readers, o.Hidden) < 0 || max(o.Readers, o.Hidden) > 100:
		return errors.New("--readers and --hidden must be 0 to 100")
	case (o.Readers > 0 || o.asPage()) && !o.web():
		return errors.New("--readers and --connect page require --login webchat")
	case o.Hidden > 0 && !o.asPage():
		return errors.New("--hidden requires --connect page")
	case o.selected("all-hands") && (o.AllHands < 2 || o.AllHands > o.Users-o.Chatters):
		return errors.New("--all-hands must be at least 2, and at most --users minus --chatters")
	case o.selected("large-group") && (o.LargeGroup < 10 || o.largeGroupUsers() > o.Users-o.Chatters):
		return errors.New("--large-group must be at least 10, and a tenth more must not exceed --users minus --chatters")
	case o.Profile < 0 || o.Profile > time.Minute:
		return errors.New("--profile must be 0 to 1m")
	case (o.Profile > 0 || o.PrepareOnly) && o.Data == "":
		return errors.New("--profile and --prepare-only require --data: a temporary directory is deleted after the run")
	case o.selected("fallback") && !o.selected("failover"):
		return errors.New("--phases: fallback requires failover")
	case o.selected("failover") && o.selected("rolling") && !o.selected("fallback"):
		return errors.New("--phases: rolling after failover requires fallback")
	}
	serving := o.Nodes
	if o.selected("failover") || o.selected("rolling") {
		serving--
	}

	limit := openfiles.Limit() // main has raised it to the hard limit
	need := uint64(max(o.Users/serving, min(o.Users, clientsPerWorker))+nodeFiles) + openfiles.Reserve(limit)
	if limit < need {
		return fmt.Errorf("a process needs %d open files but the hard limit is %d; raise it, add nodes or reduce --users", need, limit)
	}
	return nil
}

func account(user int) target.User {
	return target.User{Local: "u" + strconv.Itoa(user), Domain: domain, Password: password}
}

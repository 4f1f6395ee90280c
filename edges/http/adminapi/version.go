package adminapi

import "time"

// ClusterVersion is the generation of the logs' meaning in force, and what could be.
type ClusterVersion struct {
	Version  uint32        `json:"version"`
	Messages uint32        `json:"messages"` // of the message log, which follows within a second
	Possible uint32        `json:"possible"` // highest that every node can run
	Newest   uint32        `json:"newest"`   // highest that the answering node's release knows
	Nodes    []NodeVersion `json:"nodes"`
	Unlocks  []Unlocked    `json:"unlocks"` // what versions above the one in force bring

	RaiseAt time.Time `json:"raise_at,omitzero"` // when the version is raised automatically; absent if no raise is pending
}

// Postpone delays the automatic raise of the cluster version.
type Postpone struct {
	For time.Duration `query:"for" default:"336h" max:"2160h" help:"Time from now before which the version is not raised, such as 720h."`
}

// AuditSubject implements operation.Described.
func (in *Postpone) AuditSubject() string { return "for " + in.For.String() }

// Postponed is the result of upgrade.postpone.
type Postponed struct {
	RaiseAt time.Time `json:"raise_at"` // the earliest time of the automatic raise
}

// NodeVersion is what one node can run, as it said when it last started.
type NodeVersion struct {
	Name     string `json:"name"`
	Software string `json:"software"`
	Newest   uint32 `json:"newest"`
	Up       bool   `json:"up"`
}

// Unlocked is what a newer cluster version brings.
type Unlocked struct {
	Version uint32 `json:"version"`
	What    string `json:"what"` // "change" (of how existing entries are judged), "entry" or "setting"
	Name    string `json:"name"`
}

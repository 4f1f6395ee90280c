// Package configfile exports, compares and applies a cluster's configuration as one YAML file (muster config).
//
// Callers: cmd/internal/node registers the operations; the CLI resolves the file's references to secrets and CA files.
// Invariants: every change is an ordinary operation that the executor authorizes and audits; all changes of a file
// are one log entry; no output contains a secret; a node never resolves a reference.
package configfile

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/operation"
)

// sections are the top-level keys of the file, in the order of the export.
var sections = []anySection{domains, settings, secrets, roles, redundancyGroups, userGroups, rosterGroups, wallGroups, groupRights, walls}

// IsSection reports whether a top-level key belongs to the file.
func IsSection(key string) bool {
	return slices.ContainsFunc(sections, func(s anySection) bool { return s.key() == key })
}

// Cluster is the cluster to configure.
type Cluster struct {
	Executor   *operation.Executor
	State      fsm.Reader
	OpenSecret func(name string) (string, error)
}

// Operations declares config.export, config.diff and config.apply.
func (c Cluster) Operations() []operation.Operation {
	export := operation.New("config.export", operation.Administrator, "Export the cluster configuration as YAML, without secrets.", c.export,
		operation.Route("GET /config"))
	diff := operation.New("config.diff", operation.Administrator, "Validate a cluster configuration file and list the changes that it would make.", c.diff,
		operation.Route("POST /config/diff"))
	apply := operation.New("config.apply", operation.Administrator, "Apply a cluster configuration file in one transaction.", c.apply,
		operation.Route("POST /config"), operation.Changes)
	return []operation.Operation{export, diff, apply}
}

// Export is the result of config.export.
type Export struct {
	YAML string `json:"yaml"`
}

// Request is the body of config.diff and config.apply.
type Request struct {
	YAML           string            `json:"yaml"`
	Secrets        map[string]string `json:"secrets,omitempty"`         // values of the file's references, by secret name
	Files          map[string]string `json:"files,omitempty"`           // contents of the CA files that settings refer to, by path as written
	Prune          bool              `json:"prune,omitempty"`           // remove the items that a section does not list
	AcceptDeletion bool              `json:"accept_deletion,omitempty"` // apply retention changes that delete data

	AcceptNewHolders bool `json:"accept_new_holders,omitempty"` // give roles and memberships to JIDs whose holder has changed
}

type input struct {
	Body Request `json:"body" body:""`
}

// AuditSubject implements operation.Described.
func (in *input) AuditSubject() string {
	subject := fmt.Sprintf("sha256=%x prune=%t accept_deletion=%t", sha256.Sum256([]byte(in.Body.YAML)), in.Body.Prune, in.Body.AcceptDeletion)
	if in.Body.AcceptNewHolders {
		subject += " accept_new_holders=true"
	}
	return subject
}

// Audited implements operation.Auditable: a comparison reveals whether a guessed secret is right.
func (in *input) Audited() bool { return len(in.Body.Secrets) > 0 }

// Plan is the result of config.diff and config.apply.
type Plan struct {
	Changes   []Change `json:"changes"`
	Unlisted  []Change `json:"unlisted,omitempty"`  // removals that require Request.Prune
	Deletions []string `json:"deletions,omitempty"` // existing data that the retention changes delete
	Warnings  []string `json:"warnings,omitempty"`  // changed settings that do not take effect yet
}

// Actions of a Change.
const (
	Add    = "add"
	Update = "update"
	Remove = "remove"
)

// Change is the difference in one item of a section.
type Change struct {
	Action  string `json:"action"`
	Section string `json:"section"`
	Name    string `json:"name"`
	Detail  string `json:"detail,omitempty"`

	line int // in the file; 0 for a removal
	run  func(context.Context) error
}

// session is one request. Sections read and change the cluster through it.
type session struct {
	Cluster
	Request
	dryRun bool

	domains      []string // the IM domains of the cluster and of the file
	listedGroups []string // IDs of the local groups in the file, which may move between user_groups and roster_groups

	holders map[string][]groups.Group // caches holdersByName
}

func (c Cluster) export(ctx context.Context, _ *operation.None) (*Export, error) {
	if err := c.Executor.Barrier(ctx); err != nil {
		return nil, err
	}
	text, err := render(ctx, &session{Cluster: c})
	return &Export{text}, err
}

func (c Cluster) diff(ctx context.Context, in *input) (*Plan, error) {
	if err := c.Executor.Barrier(ctx); err != nil {
		return nil, err
	}
	return (&session{Cluster: c, Request: in.Body}).plan(ctx)
}

func (c Cluster) apply(ctx context.Context, in *input) (*Plan, error) {
	plan, err := c.diff(ctx, in)
	if err != nil {
		return nil, err
	}
	if len(plan.Deletions) > 0 && !in.Body.AcceptDeletion {
		return nil, fault.New(fault.NotAcceptable, "config.apply", "",
			"nothing was changed, because the file deletes existing data; confirm with --accept-deletion. "+strings.Join(plan.Deletions, " "))
	}
	return plan, c.Executor.Atomically(ctx, func(ctx context.Context) error {
		for _, change := range plan.Changes {
			if err := change.run(ctx); err != nil {
				return problems{change.problem(err)}.err()
			}
		}
		return nil
	})
}

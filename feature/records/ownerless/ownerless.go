// Package ownerless erases content whose owner, an account or a room, no longer exists.
//
// Callers: features implement Source and schedule a Job for it. The same search serves that job, `muster check` and
// `muster retention erase-ownerless`.
//
// Invariants: a job erases only the content of owners that ended at log.OwnedContent or later, so an upgrade deletes
// nothing; content under a legal hold is neither erased nor counted.
package ownerless

import (
	"context"
	"fmt"
	"slices"
	"time"

	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/process/pause"
	"muster/log"
	"muster/monitor/health"
	"muster/router"
)

// Content is what a Source has found.
type Content struct {
	Count int
	Erase func(ctx context.Context) error // it can be repeated
}

// Source is a feature with content that can outlast its owner.
type Source interface {
	// Ownerless finds the content of owners that ended below log.OwnedContent if earlier is set, and else that of the others.
	Ownerless(earlier bool) (Content, error)
}

// settleTime lets the last events of an owner reach the logs, which gather them for some seconds.
const settleTime = 3 * time.Second

// Job returns the job that erases a source's content. ended lists the owners that ended at log.OwnedContent or later.
func Job(name string, r *router.Router, s Source, ended fsm.AnyTable) router.Job {
	step := func(ctx context.Context) (more bool, err error) {
		if ended.Bytes().Range(r.State()).Empty() || pause.For(ctx, settleTime) != nil {
			return false, nil
		}

		found, err := s.Ownerless(false)
		if err != nil {
			return false, err
		}
		return false, found.Erase(ctx)
	}
	return router.Job{Name: name, Step: step, Every: 24 * time.Hour, Tables: []fsm.AnyTable{ended, compliance.HoldTable}, AfterRestore: true}
}

// Accounts returns the function that tells a Source whether it finds the content of an erased account, by its alias.
func Accounts(control fsm.Reader, earlier bool) func(alias string) bool {
	guard := compliance.NewGuard(control, nil, time.Now())
	return func(alias string) bool {
		item := compliance.Item{Kind: compliance.Account, Parties: []string{alias}}
		return user.ErasesContent(control, alias) != earlier && guard.Keeps(item, compliance.Removal) == compliance.Deletable
	}
}

// Feature lists and erases what was left below log.OwnedContent.
type Feature struct {
	r                           *router.Router
	conversations, audit, files Source
}

// New returns the feature.
func New(conversations, audit, files Source) *Feature {
	return &Feature{conversations: conversations, audit: audit, files: files}
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	return nil
}

func (f *Feature) find() (all []Content, err error) {
	for _, s := range []Source{f.conversations, f.audit, f.files} {
		found, err := s.Ownerless(true)
		if err != nil {
			return nil, err
		}
		all = append(all, found)
	}
	return all, nil
}

var rule = health.Declare(health.Condition{Name: "ownerless-content", Group: health.Data, Severity: health.Warning,
	Passed: "No duty conversations or log values of erased users await erasure", Title: "Content of erased users is still stored",
	Effect: "Duty conversations: %d. Audit entries with personal values: %d. File transfer log entries with a file name or an IP address: %d.",
	Cause:  "The users were erased below cluster version 11, and an upgrade deletes nothing.",
	Remedy: "Run muster retention erase-ownerless. It keeps uploaded files whose messages were erased earlier, because they cannot be told from files in encrypted messages."})

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	return []health.Check{{Name: rule.Name, Run: func(context.Context) ([]health.Result, error) {
		all, err := f.find()
		if err != nil {
			return nil, err
		}

		some := slices.ContainsFunc(all, func(c Content) bool { return c.Count > 0 })
		return []health.Result{rule.Result(!some, all[0].Count, all[1].Count, all[2].Count)}, nil
	}}}
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{operation.New("retention.erase-ownerless", operation.Administrator,
		"Erase the duty conversations and log values of users who were erased below cluster version 11. Content under a legal hold stays.",
		f.erase, operation.Changes,
		operation.Destroys("This permanently deletes the duty conversations of erased users with their files, and these users' values in the audit log and the file transfer log."))}
}

// Erased is the result of retention.erase-ownerless.
type Erased struct {
	Conversations  int `json:"conversations" label:"Duty conversations erased"`
	AuditEntries   int `json:"audit_entries" label:"Audit entries cleared of personal values"`
	FileLogEntries int `json:"file_log_entries" label:"File transfer log entries cleared"`
}

// AuditOutcome implements operation.Batch.
func (e *Erased) AuditOutcome() (detail string, err error) {
	return fmt.Sprintf("conversations=%d audit_entries=%d file_log_entries=%d", e.Conversations, e.AuditEntries, e.FileLogEntries), nil
}

var textTooEarly = phrase.New("ownerless.too-early", "nothing was erased, because this requires cluster version 11; see muster upgrade status")

func (f *Feature) erase(ctx context.Context, _ *operation.None) (*Erased, error) {
	if !cluster.AtLeast(f.r.State(), log.OwnedContent) {
		return nil, fault.New(fault.NotSupported, "retention.erase-ownerless", "", textTooEarly.Text())
	}

	all, err := f.find()
	if err != nil {
		return nil, err
	}
	for _, found := range all {
		if err := found.Erase(ctx); err != nil {
			return nil, err
		}
	}
	return &Erased{all[0].Count, all[1].Count, all[2].Count}, nil
}

package operation

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"strings"

	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/phrase"
	"muster/internal/process/panics"
)

// Executor is the only path by which an interface runs an operation. It resolves the names in the input,
// authorizes the caller's role and the targets, checks the consent to deletions, runs the operation and audits it.
// Set its fields and call Add before the first request; it is then safe for concurrent use.
type Executor struct {
	// Grantors know which accounts have more rights than ordinary users.
	Grantors []Grantor
	// Domains returns the cluster's IM domains.
	Domains func() []string
	// RoomDomains returns the MUC domain of each IM domain. Nil if there are no rooms.
	RoomDomains func() []string
	// IsUser reports whether this cluster or a peer has an account.
	IsUser func(user jid.JID) bool
	// IsLocal reports whether a user's JID belongs to this cluster, even without an account.
	IsLocal func(user jid.JID) bool
	// IsRemote reports whether a JID outside this cluster can be reached, as by federation.
	IsRemote func(j jid.JID) bool
	// WasUser reports whether a deleted or renamed user had a JID.
	WasUser func(user jid.JID) bool
	// ByEmail returns the users who log in with an email address. It may be nil.
	ByEmail func(address jid.JID) []jid.JID
	// Room reports whether a JID is in a MUC domain of this cluster, and whether that room exists. Nil if there are no rooms.
	Room func(room jid.JID) (hosted, exists bool)
	// Barrier waits until this node has applied every committed change. Nil if it never lags.
	Barrier func(ctx context.Context) error
	// Admit can refuse an authorized operation that changes state. It may be nil.
	Admit func(ctx context.Context, o Operation) error
	// Record appends an entry to the audit log in the name of the context's caller.
	Record func(ctx context.Context, what, subject string, outcome error) error
	// Trail audits changes. If it is nil, Record does so afterwards.
	Trail Trail
	// Transaction collects the writes of run and commits them together.
	Transaction func(ctx context.Context, run func(ctx context.Context) error) error
	// PeerOf returns the name of the peer cluster that has a user, or "". Nil if there are no peers.
	PeerOf func(user jid.JID) string
	Logger *slog.Logger

	all   []Operation // sorted by name
	reads pagedReads
}

// Optional methods of an operation's input and output.
type (
	// Restricted is an input that can require another role in addition to the operation's.
	Restricted interface{ RequiredRole() Role }
	// Auditable is an input that decides whether this call is treated as Sensitive.
	Auditable interface{ Audited() bool }
	// Described is an input that provides its own audit subject, which must not contain secrets or personal values.
	Described interface{ AuditSubject() string }
	// Bulk is a Described input whose subject can list any number of targets.
	Bulk interface{ ListsTargets() bool }
	// Batch is an output whose items fail individually. The detail is appended to the audit
	// subject; an error marks the entry as refused.
	Batch interface {
		AuditOutcome() (detail string, err error)
	}
)

// Add registers operations. It panics on a duplicate name.
func (x *Executor) Add(ops ...Operation) { x.all = Sorted(slices.Concat(x.all, ops)) }

// All returns every registered operation, sorted by name. The caller must not modify the slice.
func (x *Executor) All() []Operation { return x.all }

// Generic returns the operations whose commands, forms and routes are generated from their fields.
func (x *Executor) Generic() []Operation {
	return slices.DeleteFunc(slices.Clone(x.all), func(o Operation) bool { return o.Custom })
}

// Lookup returns the named operation.
func (x *Executor) Lookup(name string) (Operation, error) {
	i, ok := slices.BinarySearchFunc(x.all, name, func(o Operation, name string) int { return strings.Compare(o.Name, name) })
	if !ok {
		return Operation{}, fault.New(fault.NotFound, "admin.operation", name, "this node's release has no operation "+name)
	}
	return x.all[i], nil
}

// Do runs an operation as the context's caller. in is a pointer to its input and is normalized in place.
func (x *Executor) Do(ctx context.Context, o Operation, in any) (any, error) {
	if a, ok := in.(Auditable); ok && a.Audited() || draft.In(ctx) {
		o.Sensitive = true
	}
	err := x.guard(o, func() error { return x.authorize(ctx, o, in) })
	if err == nil && o.Changes && x.Admit != nil {
		err = x.Admit(ctx, o)
	}
	if err == nil {
		err = x.guard(o, func() error { return o.blame(in, o.checkConsent(ctx, in)) })
	}
	if LossOf(err) != "" && ConsentOf(ctx) == AskFirst { // a question, which the audit log need not show as a refusal
		return nil, err
	}

	if ConsentOf(ctx) == AskFirst { // an operation that runs others answers for them, as config.apply does with its flag
		ctx = WithConsent(ctx, Unstated)
	}

	action := &Action{What: cmp.Or(o.AuditName, o.Name), Form: o.Form, Bulk: o.isBulk(in)}
	tx, staged := ctx.Value(transactionKey{}).(*transaction)
	if err == nil && o.Audited() && o.Changes && !staged {
		var cancel context.CancelFunc
		ctx, cancel = outlast(ctx)
		defer cancel()

		action.Subject = subjectOf(ctx, o, in)
		ctx = x.begin(ctx, action)
	}

	var out any
	if err == nil {
		err = x.guard(o, func() (err error) {
			out, err = o.Do(ctx, in)
			return o.blame(in, x.locate(explain(ctx, err)))
		})
	}
	if !o.Audited() {
		return out, err
	}

	subject, outcome := subjectOf(ctx, o, in), err
	if b, ok := out.(Batch); ok {
		var detail string
		detail, outcome = b.AuditOutcome()
		subject += detail
	}
	outcome = o.withoutPersonal(in, outcome)
	if staged && o.Changes {
		action.Subject, action.Form = subject, Attached
		tx.staged = append(tx.staged, stagedAction{action, outcome})
		return out, err
	}

	page, paged := in.(Paged)
	paged = paged && outcome == nil
	if paged && page.Continues() && x.reads.extend(readerOf(ctx, o), subject) {
		return out, nil
	}

	lost := x.end(ctx, action, subject, outcome)
	if paged && lost == nil {
		x.reads.begin(readerOf(ctx, o), subject)
	}

	// Administrators must be able to rescue data from a cluster without quorum; the node's log has the entry.
	if lost != nil && err == nil && o.Sensitive && !CallerOf(ctx).May(Administrator) {
		return nil, &fault.Error{Code: fault.Unavailable, Op: o.Name, Err: lost,
			Text: textAccessAuditUnavailable.Text()}
	}
	return out, err
}

// guard turns a panic in a part of an operation into an error.
func (x *Executor) guard(o Operation, part func() error) (err error) {
	defer panics.Recover(x.Logger, "operation_panicked", func(error) { err = fault.New(fault.Internal, o.Name, "", "") }, "operation", o.Name)
	return part()
}

func subjectOf(ctx context.Context, o Operation, in any) string {
	if draft.In(ctx) {
		return strings.TrimSpace(o.Subject(in) + " with unsaved " + strings.Join(draft.Describe(ctx), " "))
	}
	return o.Subject(in)
}

// explain adds the operating system's reason to an error for a caller who has a role.
func explain(ctx context.Context, err error) error {
	if err == nil || !CallerOf(ctx).May(Reader) || fault.Explain(err) == fault.Public(err) {
		return err
	}
	explained := fault.Error{Code: fault.CodeOf(err)}
	if e, ok := errors.AsType[*fault.Error](err); ok {
		explained = *e
	}
	explained.Text, explained.Err = fault.Explain(err), err
	return &explained
}

var textOnPeer = phrase.New("peer.user-elsewhere", "%s; this user is on the peer cluster %s")

// locate adds the user's cluster to an error about a JID that belongs to a peer cluster.
func (x *Executor) locate(err error) error {
	e, ok := errors.AsType[*fault.Error](err)
	if !ok || x.PeerOf == nil || e.Code != fault.NotFound && e.Code != fault.Conflict {
		return err
	}
	user, ok := canonical(e.Subject)
	if !ok {
		return err
	}
	peer := x.PeerOf(user.Bare())
	if peer == "" {
		return err
	}
	located := *e
	located.Text = textOnPeer.Text(fault.Public(err), peer)
	return &located
}

// Follow subscribes the context's caller to the events of an operation.
func (x *Executor) Follow(ctx context.Context, o Operation, in any) (Follower, error) {
	if err := x.authorize(ctx, o, in); err != nil {
		return nil, err
	}
	return o.Follow(ctx, in)
}

// Run implements Runner.
func (x *Executor) Run(ctx context.Context, declared Operation, in, out any) error {
	o, err := x.Lookup(declared.Name)
	if err != nil {
		return err
	}

	result, err := x.Do(ctx, o, in)
	if v := reflect.ValueOf(result); err == nil && !v.IsNil() {
		reflect.ValueOf(out).Elem().Set(v.Elem())
	}
	return err
}

// Call runs an operation whose name is only known at run time: in and out are converted through JSON. out may be nil.
func (x *Executor) Call(ctx context.Context, name string, in, out any) error {
	o, err := x.Lookup(name)
	if err != nil {
		return err
	}
	text, err := json.Marshal(in)
	if err != nil {
		return fault.Wrap(err, fault.Internal, name, "")
	}
	input, err := o.Read(bytes.NewReader(text))
	if err != nil {
		return err
	}
	result, err := x.Do(ctx, o, input)
	if err != nil || out == nil {
		return err
	}
	if text, err = json.Marshal(result); err == nil {
		err = json.Unmarshal(text, out)
	}
	return fault.Wrap(err, fault.Internal, name, "")
}

// Reject audits a request that an interface ends before it has an input for Do, and returns the
// error to present. A caller without the required role learns only that, whatever the cause.
func (x *Executor) Reject(ctx context.Context, o Operation, subject string, cause error) error {
	by := CallerOf(ctx)
	err := cmp.Or(requireRole(by, o.Role), cause)
	if o.Audited() && by.Role != "" { // ordinary users must not be able to fill the audit log
		_ = x.Audit(ctx, cmp.Or(o.AuditName, o.Name), subject, err) // logged there
	}
	return err
}

// FaultCode returns the code that a batch item's outcome names; Internal for an unknown name.
func FaultCode(name string) fault.Code {
	for _, c := range fault.Codes() {
		if c.String() == name {
			return c
		}
	}
	return fault.Internal
}

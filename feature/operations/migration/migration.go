// Package migration exports accounts with all their data in XEP-0227 format, and imports accounts and rooms.
// cmd/internal/modules lists it; muster user export and internal/migrate call its operations piece by piece.
//
// Invariants: existing data is replaced only on request (migrate.Room.Update), so that an import can be repeated; a dry run proposes nothing; every
// element of a piece is counted; a piece of an export is bounded, however much an account holds.
//
// Scenario tests are in cmd/internal/scenarios/migration_test.go and cmd/internal/scenarios/account_import_test.go.
package migration

import (
	"context"
	"strings"

	"muster/feature/messaging/archive"
	message "muster/feature/messaging/message/state"
	"muster/feature/operations/migration/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/internal/operation"
	"muster/router"
	"muster/router/userdata"
)

// Feature has the operations.
type Feature struct {
	r        *router.Router
	kinds    []userdata.Kind
	rooms    Rooms
	files    Files
	logs     Logs             // nil: the state is not replicated
	external archive.External // nil: none

	roomAudit roomAudit
	ldapWalls LDAPWalls // nil: no LDAP groups
}

var _ router.MessageStateful = (*Feature)(nil)

// New returns the feature.
func New(rooms Rooms, files Files) *Feature { return &Feature{rooms: rooms, files: files} }

// UseData collects the declarations of all features. Call it before Setup.
func (f *Feature) UseData(features []router.Feature) {
	for _, feature := range features {
		if d, ok := feature.(userdata.Declarer); ok {
			f.kinds = append(f.kinds, d.UserData()...)
		}
	}
}

// UseExternal makes exports include the messages that have moved to x.
func (f *Feature) UseExternal(x archive.External) *Feature {
	f.external = x
	return f
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// MessageState implements router.MessageStateful: archives that came with accounts are in tables of their own.
func (*Feature) MessageState() fsm.Module { return message.PastModule() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	f.logs = router.Part[Logs](reg.Env())
	return nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("user.export", operation.Administrator, "Export one user's data as XML (XEP-0227), in parts if it is large. To export all users to a file, use the CLI.", f.export, operation.Sensitive),
		operation.New("user.export-check", operation.Administrator, "Wait for replication to this node to catch up, and report whether an export from it may be out of date.", f.checkExport),
		operation.New("user.import", operation.Administrator, "Import XEP-0227 data into an account, creating the account if necessary.", writing(f.take), operation.Changes),
		operation.New("user.import-check", operation.Administrator, "Report what importing XEP-0227 data into an account would do, without writing.", dryRun(f.take)),
		operation.New("room.migrate", operation.Administrator, "Import a MUC room from another server, with its affiliations and history.", writing(f.takeRoom), operation.Changes),
		operation.New("room.migrate-check", operation.Administrator, "Report what importing a MUC room from another server would do, without writing.", dryRun(f.takeRoom)),
		operation.New("cisco.import", operation.Administrator, "Import a batch of messages, or one user's data, from Cisco IM and Presence. To import a whole database, use the CLI or the console's Cisco migration page.", writing(f.takeCisco), operation.Changes),
		operation.New("cisco.import-check", operation.Administrator, "Report what importing a batch from Cisco IM and Presence would do, without writing.", dryRun(f.takeCisco)),
		operation.New("cisco.import-file", operation.Administrator, "Import a chunk of a file from the file server of Cisco IM and Presence. The transfer log lists each imported file.", f.takeFile,
			operation.ChangesOften, operation.Confirms("The chunk was imported.")),
	}
}

func writing[In any](take func(context.Context, *In, bool) (*Taken, error)) func(context.Context, *In) (*Taken, error) {
	return func(ctx context.Context, in *In) (*Taken, error) { return take(ctx, in, false) }
}

func dryRun[In any](take func(context.Context, *In, bool) (*Taken, error)) func(context.Context, *In) (*Taken, error) {
	return func(ctx context.Context, in *In) (*Taken, error) { return take(ctx, in, true) }
}

// Place is where an export goes on.
type Place struct {
	User   string `json:"user" label:"User" arg:"" account:"" also:"new" help:"JID of the user."`
	After  string `json:"after" label:"Continuation token" help:"Continuation token returned with the previous part of the export. Empty: start from the beginning."`
	NoWait bool   `json:"no_wait,omitempty" label:"Do not wait for replication" help:"Skip the check that this node's data is up to date, because the operation user.export-check has already made it."`
	Access bool   `json:"access,omitempty" label:"Answer a request for access" help:"Add the user's room messages, conversations with duties and other stored data, and omit the credentials."`

	Number int    `json:"number,omitempty" label:"Position in an export of all users" help:"Position of this user, from 1, in an export of all users, which gets one audit entry. 0: only this user is exported."`
	Prefix string `json:"prefix,omitempty" label:"JID prefix" audited:"" help:"JID prefix to which that export of all users is limited. Empty: no limit."`
}

// AuditSubject implements operation.Paged.
func (p *Place) AuditSubject() string {
	switch {
	case p.Access:
		return p.User + " access=true"
	case p.Number <= 0 || !strings.HasPrefix(p.User, p.Prefix):
		return p.User
	case p.Prefix == "":
		return "all users"
	}
	return "all users with the JID prefix " + p.Prefix
}

// Continues implements operation.Paged.
func (p *Place) Continues() bool { return p.After != "" || p.Number > 1 }

// Part is a part of an account.
type Part struct {
	XML   string `json:"xml"`             // children of <user/>
	Next  string `json:"next"`            // "" for the last part
	Stale bool   `json:"stale,omitempty"` // in the first part; see Freshness
}

func (f *Feature) export(ctx context.Context, in *Place) (*Part, error) {
	stale := in.After == "" && !in.NoWait && !f.catchUp(ctx)
	u, ok := user.Get(f.r.State(), in.User)
	if !ok || u.Duty {
		return nil, fault.New(fault.NotFound, "user.export", in.User, "there is no user "+in.User)
	}
	if position, ok := strings.CutPrefix(in.After, accessPosition); ok && in.Access {
		return f.accessPart(ctx, &u, position)
	}
	if in.Access {
		u.SHA256, u.SHA1 = user.Verifier{}, user.Verifier{}
	}
	part, err := f.part(ctx, &u, in.After, false)
	if err != nil {
		return nil, err
	}
	part.Stale = stale
	if in.Access && part.Next == "" {
		part.Next = accessPosition
	}
	return part, nil
}

// Piece is a part of an account that comes from elsewhere.
type Piece struct {
	User     string `json:"user" label:"User" arg:"" account:"" also:"new" help:"JID of the user."`
	Password string `json:"password" label:"Password" secret:"" help:"Password, if the account has to be created."`
	XML      string `json:"xml" label:"Account data (XEP-0227 XML)" secret:"" help:"The user's exported data: the XML inside the <user> element of an XEP-0227 file."`
	Recreate bool   `json:"recreate" label:"Re-create a deleted or renamed account" help:"Create the account even if it was renamed, moved to a peer cluster, or deleted after an earlier import."`
	AsOf     string `json:"as_of" label:"Export's as-of attribute (from its <account> element)" audited:"" help:"Value of the as-of attribute in the exported <account> element. It lets the import recognize contacts that were renamed or deleted since the export."`
}

// Taken says what became of a piece.
type Taken struct {
	Created  bool     `json:"created"`
	Changed  int      `json:"changed"`  // things that were not there
	Messages int      `json:"messages"` // archived messages that were not there
	Old      int      `json:"old"`      // archived messages that are older than archive.max_age
	Left     []string `json:"left"`     // what could not be taken, and why

	Kinds migrate.Report `json:"kinds"` // read, imported, present and skipped, by kind of data

	// Only for Cisco IM and Presence.
	Findings    []migrate.Finding    `json:"findings,omitempty"`
	WantedFiles []migrate.WantedFile `json:"wanted_files,omitempty"`
	Earlier     []int                `json:"earlier,omitempty"` // lines of CiscoPiece.Contacts, from 0
}

func (f *Feature) take(ctx context.Context, in *Piece, dryRun bool) (*Taken, error) {
	who, err := jid.Parse(in.User)
	if err != nil || who.Local == "" || !who.IsBare() {
		return nil, fault.New(fault.BadRequest, "user.import", in.User, strings.TrimSpace(jid.ExplainUser(in.User)))
	}
	im, err := f.newImport(who, in.XML, dryRun)
	if err != nil {
		return nil, err
	}
	if err := im.account(ctx, in); err != nil {
		return nil, err
	}
	if err := im.followAccounts(ctx, in.AsOf); err != nil {
		return nil, err
	}
	im.collect()
	return im.write(ctx)
}

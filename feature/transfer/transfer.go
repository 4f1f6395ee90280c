// Package transfer takes accounts out with all their data and in again, in the
// format that servers share (XEP-0227). cmd/internal/modules lists it; muster
// user export and muster user import call its operations piece by piece.
//
// Invariants: what is there already is left as it is, so that an import can be
// repeated; a piece of an export is bounded, however much an account holds.
package transfer

import (
	"context"
	"strings"

	message "muster/feature/message/state"
	"muster/feature/private"
	"muster/feature/vcard"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/router"
)

// Feature has the operations.
type Feature struct {
	r        *router.Router
	marks    private.Shared
	pictures vcard.Pictures
}

var (
	_ router.Feature = (*Feature)(nil)
	_ router.Keeping = (*Feature)(nil)
)

// New returns the feature. Bookmarks and pictures of older clients are imported as those of newer ones.
func New(marks private.Shared, pictures vcard.Pictures) *Feature {
	return &Feature{marks: marks, pictures: pictures}
}

// Name implements router.Feature.
func (*Feature) Name() string { return "transfer" }

// MessageState implements router.Keeping: archives that came with accounts are in tables of their own.
func (*Feature) MessageState() fsm.Module { return message.PastModule() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	return nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.Sensitive("user.export", operation.Administrator, "Export one user's data as XML (XEP-0227), in parts if it is large. To export all users to a file, use the CLI.", f.export),
		operation.Change("user.import", operation.Administrator, "Import XEP-0227 data into an account, creating the account if necessary.", f.take),
	}
}

// Place is where an export goes on.
type Place struct {
	User  string `json:"user" arg:"" account:"" help:"JID of the user."`
	After string `json:"after" help:"Continuation token returned with the previous part of the export. Empty: start from the beginning."`
}

// Part is a part of an account.
type Part struct {
	XML  string `json:"xml"`  // children of <user/>
	Next string `json:"next"` // "" for the last part
}

func (f *Feature) export(_ context.Context, in *Place) (*Part, error) {
	u, ok := user.Get(f.r.State(), in.User)
	if !ok {
		return nil, fault.New(fault.NotFound, "user.export", in.User, "there is no user "+in.User)
	}
	return f.part(jid.MustParse(u.Name), &u, in.After)
}

// Piece is a part of an account that comes from elsewhere.
type Piece struct {
	User     string `json:"user" arg:"" account:"" help:"JID of the user."`
	Password string `json:"password" secret:"" help:"Password, if the account has to be created."`
	XML      string `json:"xml" secret:"" help:"The user's exported data: the XML inside the <user> element of an XEP-0227 file."`
}

// Taken says what became of a piece.
type Taken struct {
	Created  bool     `json:"created"`
	Changed  int      `json:"changed"`  // things that were not there
	Messages int      `json:"messages"` // archived messages that were not there
	Old      int      `json:"old"`      // archived messages that are older than archive.max_age
	Later    int      `json:"later"`    // archived messages that need a newer cluster version
	Left     []string `json:"left"`     // what could not be taken, and why
}

func (f *Feature) take(ctx context.Context, in *Piece) (*Taken, error) {
	who, err := jid.Parse(in.User)
	if err != nil || who.Local == "" || !who.IsBare() {
		return nil, fault.New(fault.BadRequest, "user.import", in.User, strings.TrimSpace(jid.ExplainUser(in.User)))
	}
	im, err := f.newImport(who, in.XML)
	if err != nil {
		return nil, err
	}
	if !user.Exists(f.r.State(), who.String()) {
		had := uint64(0)
		if f.r.MessageLog() != nil {
			had = message.Last(f.r.Messages())
		}
		if err := im.create(ctx, in.Password); err != nil {
			return nil, err
		}
		if err := im.afresh(ctx, had); err != nil {
			return nil, err
		}
	}
	return im.run(ctx)
}

package account

import (
	"context"
	"strings"
	"time"

	callmanager "muster/feature/identity/cucm/state"
	"muster/fsm/user"
	"muster/internal/admin/accountapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
)

const (
	renameWait = 8 * time.Second // for messages to be moved or purged, before and after the rename
	renamePoll = 50 * time.Millisecond
)

var (
	textRenamed = phrase.New("account.renamed", "Renamed %s to %s. The user must log in again with the new JID; the password is unchanged, but SIP phones need new credentials.")
	textMoving  = phrase.New("account.rename-moving", "%s Messages are still being moved in the background.")
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		accountapi.OpRename.Handle(f.rename),
		accountapi.OpDeleted.Handle(f.listDeleted),
		accountapi.OpRestore.Handle(f.restore),
		operation.New("user.purge", operation.Administrator, "Erase a deleted user's data now. This cannot be undone.", f.purge, operation.Commits,
			operation.Destroys("This permanently erases the user's account, roster, message archive and uploaded files.")),
	}
}

func (f *Feature) rename(ctx context.Context, in *accountapi.Rename) (*accountapi.Renamed, error) {
	from, to, err := jidsOf(in)
	if err != nil {
		return nil, err
	}
	r := f.reg.Router()
	if p, ok := user.PendingRename(r.State(), from); !ok || p.From != from || p.To != to { // else a retry
		if p, ok := callmanager.Get(r.State(), from); ok && p.Gone == "" {
			return nil, fault.New(fault.NotAllowed, "user.rename", from, from+" is synchronized from CUCM: change the user ID there, and the account is renamed automatically")
		}

		u, _ := user.Get(r.State(), from)
		if err := f.checkNewJID(u, to); err != nil {
			return nil, err
		}

		if user.Exists(r.State(), from) && !user.Exists(r.State(), to) {
			f.awaitMessages(ctx, from, to)
		}
		if err := r.Propose(ctx, user.RenameEntry(from, to)); err != nil {
			return nil, err
		}
	}
	out := &accountapi.Renamed{Text: textRenamed.Text(from, to), User: to, Complete: f.awaitMessages(ctx, from, to)}
	if !out.Complete {
		out.Text = textMoving.Text(out.Text)
	}
	return out, nil
}

// jidsOf returns the old and the new JID in normal form.
func jidsOf(in *accountapi.Rename) (from, to string, err error) {
	old, err := parseUser("user.rename", in.User)
	if err != nil {
		return "", "", err
	}
	if to = strings.TrimSpace(in.To); !strings.Contains(to, "@") {
		to += "@" + old.Domain
	}
	next, err := parseUser("user.rename", to)
	if err == nil && next == old {
		err = fault.New(fault.BadRequest, "user.rename", to, "the new JID equals the current one; JIDs ignore letter case")
	}
	return old.String(), next.String(), err
}

func parseUser(op, s string) (jid.JID, error) {
	j, err := jid.Parse(s)
	if err != nil || j.Local == "" || !j.IsBare() {
		return j, fault.New(fault.BadRequest, op, s, jid.ExplainUser(s))
	}
	return j, nil
}

// awaitMessages reports whether the messages under both JIDs are settled within renameWait.
func (f *Feature) awaitMessages(ctx context.Context, from, to string) bool {
	ctx, cancel := context.WithTimeout(ctx, renameWait)
	defer cancel()
	for state := f.reg.Router().State(); !user.MessagesSettled(state, from) || !user.MessagesSettled(state, to); {
		select {
		case <-time.After(renamePoll):
		case <-ctx.Done():
			return false
		}
	}
	return true
}

package state

import (
	"muster/feature/identity/scheme/state/schemepb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// SinceUserIDs is the cluster version from which an account retains its user ID under the directory-uri scheme.
const SinceUserIDs log.ClusterVersion = 6

// UserIDTable maps a JID to the one that the account had under the user-id scheme.
var UserIDTable = fsm.NewTable[string, string]("scheme.user-ids", fsm.ByKey(1, fsm.WithAccount, fsm.Exported)).Since(SinceUserIDs)

// UserID returns the JID that an account had under the user-id scheme, or else its present one.
func UserID(r fsm.Reader, who jid.JID) jid.JID {
	if id, ok := UserIDTable.Get(r, who.String()); ok {
		return jid.MustParse(id)
	}
	return who
}

// UserIDEntry sets the result of UserID.
func UserIDEntry(who jid.JID, id string) *log.Entry {
	return log.New(log.SchemeUserID, &schemepb.Rename{From: fsm.Text(id), To: who.String()})
}

func setUserID(tx *fsm.Tx, body *schemepb.Rename) error {
	id, err := jid.Parse(body.From)
	switch {
	case err != nil || id.Local == "" || !id.IsBare():
		return fault.New(fault.BadRequest, "scheme.user-id", body.To, "the user ID must have the form name@domain")
	case !user.Exists(tx, body.To):
		return fault.New(fault.NotFound, "scheme.user-id", body.To, "no such user")
	}
	UserIDTable.Put(tx, body.To, id.String())
	return nil
}

// retainUserID carries the user ID over a rename. Outside a scheme change, one that equals the JID changes with it.
func retainUserID(tx *fsm.Tx, from, to string) {
	if tx.Version() < SinceUserIDs {
		return
	}
	id := UserID(tx, jid.MustParse(from)).String()
	if id != to && (id != from || IsPlanned(tx, from) && user.Scheme.Get(tx, 0) == user.SchemeDirectoryURI) {
		UserIDTable.Put(tx, to, id)
	}
}

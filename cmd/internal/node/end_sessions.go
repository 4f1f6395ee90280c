package node

import (
	"bytes"
	"cmp"
	"context"

	sso "muster/feature/identity/sso/state"
	"muster/feature/identity/sso/state/ssopb"
	message "muster/feature/messaging/message/state"
	"muster/fsm/token"
	"muster/internal/jid"
	"muster/log"
)

// endSessions ends the sessions of a bare or full JID. It first revokes the tokens with which they would log in again.
func (n *Node) endSessions(ctx context.Context, who jid.JID) error {
	revoked := n.revokeLoginTokens(ctx, who)
	return cmp.Or(n.terminateSessions(ctx, who), revoked)
}

// revokeLoginTokens revokes all FAST tokens of a user, because a session does not tell which are its client's.
// For a bare JID, it also ends the SAML sessions, from which the web chat gets its tokens.
func (n *Node) revokeLoginTokens(ctx context.Context, who jid.JID) error {
	name, state := who.Bare().String(), n.router.State()

	entries := []*log.Entry{token.RevokeAllEntry(name)}
	if who.IsBare() {
		for _, s := range sso.Sessions(state, name) {
			entries = append(entries, sso.EndEntry(&ssopb.End_Key{User: name, Id: s.Id}))
		}
	}
	return n.router.Propose(ctx, entries...)
}

// terminateSessions ends the sessions of a bare or full JID. Those of a failed node exist only as records, which it
// deletes so that no client resumes them.
func (n *Node) terminateSessions(ctx context.Context, who jid.JID) error {
	records := n.sessionRecords(who)
	confirmed, err := n.router.TerminateSessions(ctx, who)

	var lost []message.Ended
	for _, s := range records {
		if incarnation, ok := confirmed[s.Node]; !ok || s.Incarnation < incarnation {
			lost = append(lost, message.Ended{Session: s.ID, Claims: s.Claims})
		}
	}
	if len(lost) == 0 {
		return err
	}

	results, err := n.router.MessageLog().Propose(ctx, message.ForgetEntry(lost...))
	if err != nil {
		return err
	}
	if results[0].Err != nil {
		return results[0].Err
	}

	_, err = n.router.TerminateSessions(ctx, who) // a client may have resumed at a node that had confirmed
	return err
}

func (n *Node) sessionRecords(who jid.JID) (all []message.Session) {
	user := who.Bare().Append(nil)
	for record := range message.Sessions.Bytes().Values(n.router.Messages()) {
		if !bytes.Contains(record, user) { // saves decoding the other users' records
			continue
		}
		if s := message.SessionOf(message.Sessions.Decode(record)); s.User == string(user) && (who.IsBare() || s.Resource == who.Resource) {
			all = append(all, s)
		}
	}
	return all
}

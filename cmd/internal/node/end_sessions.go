package node

import (
	"bytes"
	"context"

	message "muster/feature/messaging/message/state"
	"muster/internal/jid"
)

// endSessions ends the sessions of a bare or full JID. Those of a failed node exist only as records, which it deletes
// so that no client resumes them.
func (n *Node) endSessions(ctx context.Context, who jid.JID) error {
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
	n.router.Messages().Scan(message.Sessions, nil, nil, func(_, record []byte) bool {
		if !bytes.Contains(record, user) { // saves decoding the other users' records
			return true
		}
		if s := message.DecodeSession(record); s.User == string(user) && (who.IsBare() || s.Resource == who.Resource) {
			all = append(all, s)
		}
		return true
	})
	return all
}

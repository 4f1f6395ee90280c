package node

import (
	"bytes"
	"context"

	message "muster/feature/messaging/message/state"
	"muster/internal/jid"
)

// forgetLostSessions deletes the records of a bare or full JID's sessions whose node has failed, so that no client
// resumes them. Router.EndSessions reaches only the sessions that a running node holds.
func (n *Node) forgetLostSessions(ctx context.Context, who jid.JID) error {
	var lost []message.Ended
	for _, s := range n.sessionRecords(who) {
		if !n.router.Runs(ctx, s.Node, s.Incarnation) {
			lost = append(lost, message.Ended{Session: s.ID, Claims: s.Claims})
		}
	}
	if len(lost) == 0 {
		return nil
	}

	results, err := n.router.MessageLog().Propose(ctx, message.ForgetEntry(lost...))
	if err != nil {
		return err
	}
	return results[0].Err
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

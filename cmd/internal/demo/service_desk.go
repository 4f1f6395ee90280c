package demo

import (
	"context"
	"slices"

	duties "muster/feature/messaging/duties/state"
	"muster/internal/fault"
	"muster/internal/jid"
)

// The service desk is a duty of the support team. The visitor may hold it too, so that she can try a handover.
const (
	serviceDeskLocal  = "servicedesk"
	serviceDeskName   = "Service desk"
	serviceDeskHolder = "grace"
)

func (c *Cluster) createServiceDesk(ctx context.Context) error {
	members := []string{visitor.jid(c.Domain)}
	for _, p := range teams("support") {
		members = append(members, p.jid(c.Domain))
	}

	duty := serviceDeskLocal + "@" + c.Domain
	for _, step := range []struct {
		operation string
		in        map[string]any
	}{
		{"usergroup.add", map[string]any{"group": serviceDeskName, "users": members}},
		{"duty.create", map[string]any{"duty": duty, "name": serviceDeskName, "group": serviceDeskName}},
		{"duty.take", map[string]any{"duty": duty, "users": []string{serviceDeskHolder + "@" + c.Domain}}},
	} {
		if err := c.Nodes[0].Admin.Operate(ctx, step.operation, step.in, nil); err != nil && !fault.Is(err, fault.Conflict) {
			return err
		}
	}
	return nil
}

// isDutyRoom reports whether a room's localpart is that of a conversation with a duty.
func isDutyRoom(local string) bool { return duties.IsConversation(jid.JID{Local: local}) }

// skipAnswered drops the questions that an earlier holder of a duty has answered.
func (c *colleague) skipAnswered(m message) {
	room := localOf(m.From)
	if _, simulated := colleagueNamed(resourceOf(m.From)); simulated && isDutyRoom(room) {
		c.unanswered = slices.DeleteFunc(c.unanswered, func(q *question) bool { return q.room == room })
	}
}

package node

import (
	"context"
	"time"

	"muster/fsm/cluster"
)

// raiseMessages has the message log follow the control log to a newer cluster
// version. Its leader writes that; until then its handlers and kinds stay as they were.
func (n *Node) raiseMessages() {
	for n.tick(dutyStep) {
		v := n.machine.Version()
		if n.messageMachine.Version() >= v || !n.messages.IsLeader() {
			continue
		}
		ctx, cancel := context.WithTimeout(n.ctx, 5*time.Second)
		_, err := keeper{n}.Propose(ctx, cluster.MessageVersionEntry(v))
		cancel()
		n.logger.Info("message_log_follows_version", "version", v, "error", err)
	}
}

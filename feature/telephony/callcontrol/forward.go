package callcontrol

import (
	"context"
	"errors"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/rpc"
	"muster/internal/sip/csta"
)

// A command for a call of another node is sent there. Handlers of node RPCs must not block, so the result returns by an
// RPC of its own.
const (
	askCommand rpc.Node[forwarded, rpc.None] = "callcontrol.command"
	askReply   rpc.Node[reply, rpc.None]     = "callcontrol.reply"

	commandTimeout = 20 * time.Second // below the 32 seconds after which a SIP client gives up
)

type forwarded struct {
	ID      string
	From    uint32
	Command csta.Command
}

type reply struct {
	ID     string
	Code   fault.Code // 0: success
	Reason fault.Reason
	Text   string
}

// replies are the forwarded commands that wait for their result.
type replies struct{ waiting sync.Map } // ID → chan reply

func (r *replies) receive(result reply) rpc.None {
	if ch, ok := r.waiting.LoadAndDelete(result.ID); ok {
		ch.(chan reply) <- result
	}
	return rpc.None{}
}

// runAt runs a command on a node. It is never retried: a repeated MakeCall would place a second call.
func (f *Feature) runAt(ctx context.Context, node uint32, c csta.Command) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	if node == f.router.Node() {
		return f.runHere(ctx, c)
	}
	id, result := newID(), make(chan reply, 1)
	f.replies.waiting.Store(id, result)
	defer f.replies.waiting.Delete(id)
	if _, err := f.router.CallNode(ctx, node, askCommand, forwarded{id, f.router.Node(), c}); err != nil {
		return err
	}
	select {
	case r := <-result:
		if r.Code == 0 {
			return nil
		}
		return csta.Error(r.Code, r.Reason, r.Text)
	case <-ctx.Done():
		return fault.New(fault.Timeout, "callcontrol", c.Call, "the cluster node that controls the call did not respond; check the phone")
	}
}

func (f *Feature) answerCommand(in forwarded) rpc.None {
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
		defer cancel()
		out := reply{ID: in.ID}
		if err := f.runHere(ctx, in.Command); err != nil {
			out.Code, out.Text = fault.CodeOf(err), fault.Public(err)
			if e, ok := errors.AsType[*fault.Error](err); ok {
				out.Reason = e.Reason
			}
		}
		_, _ = f.router.CallNode(ctx, in.From, askReply, out) // the sender times out
	}()
	return rpc.None{}
}

package node

import (
	"context"
	"encoding/json"
	"reflect"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/rpc"
	"muster/monitor/health"
)

// A connection test or a repair says nothing about another node, so the console runs an alarm's action on its node.
const (
	askAction  rpc.Member[actionRequest, actionResult] = "action"
	actionTime                                         = 25 * time.Second // as for a connection test in the console
)

type actionRequest struct {
	Operation string
	Input     json.RawMessage
	Caller    operation.Caller
	Consent   operation.Consent
}

type actionResult struct{ Output json.RawMessage }

// runAction runs an operation on a node as the context's caller. That node authorizes and audits it.
func (n *Node) runAction(ctx context.Context, node string, o operation.Operation, in any) (any, error) {
	peer, ok := cluster.NodeByName(n.machine, node)
	if !ok {
		return nil, fault.New(fault.NotFound, o.Name, node, "there is no node "+node)
	}
	input, err := json.Marshal(in)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, actionTime)
	defer cancel()
	result, err := n.group.Call(ctx, peer.ID, askAction, actionRequest{o.Name, input, operation.CallerOf(ctx), operation.ConsentOf(ctx)})
	if err != nil {
		return nil, err
	}

	out := reflect.New(o.Output()).Interface()
	return out, json.Unmarshal(result.Output, out)
}

func (n *Node) serveAction(ctx context.Context, _ uint32, r actionRequest) (result actionResult, err error) {
	if !health.IsAction(r.Operation) {
		return result, fault.New(fault.NotAllowed, r.Operation, "", "only the action of an alarm can be run on another node")
	}
	ctx = operation.WithConsent(operation.As(ctx, r.Caller), r.Consent)
	err = n.router.Executor().Call(ctx, r.Operation, r.Input, &result.Output)
	return result, err
}

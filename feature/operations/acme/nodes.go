package acme

import (
	"context"
	"encoding/json"
	"time"

	"muster/fsm/cluster"
	"muster/internal/rpc"
)

const (
	askNode rpc.Node[*challenges, Node] = "acme.node" // a nil request only asks for the status

	askTimeout = 3 * time.Second
)

// Node is one node's part in the status.
type Node struct {
	Node      string `json:"node"`
	Listening string `json:"listening"`        // address; "" if it has no listener
	Serves    bool   `json:"serves_installed"` // false if its files or its own installed certificate are newer
	Problem   string `json:"problem"`
}

// challenges are the key authorizations to serve. They are JSON, but null withdraws all, unlike an empty request.
type challenges map[string]string

func (c *challenges) EncodeRPC() []byte { return rpc.Encode(map[string]string(*c)) }

func (c *challenges) DecodeRPC(body []byte) error { return json.Unmarshal(body, c) }

func (f *Feature) answerNode(offered *challenges) Node {
	if offered != nil {
		f.responder.offer(*offered)
	}
	var n Node
	n.Listening, n.Problem = f.responder.status()
	if f.store != nil && f.served != nil {
		installed, _ := f.store.InstalledCertificate() // the alarm reports the error
		n.Serves = f.served.Certificate().Leaf.Equal(installed.Leaf)
	}
	return n
}

// askNodes returns a row for each node that serves clients.
func (f *Feature) askNodes(ctx context.Context, offered *challenges) (all []Node) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	replies := f.router.CallNodes(ctx, askNode, offered)
	for _, member := range cluster.Nodes(f.router.State()) {
		if member.Witness {
			continue
		}
		n, ok := replies[member.ID]
		if !ok {
			n.Problem = textSilent.Text()
		}
		n.Node = member.Name
		all = append(all, n)
	}
	return all
}

// publish is the publisher of an order.
func (f *Feature) publish(ctx context.Context, answers map[string]string) (listening bool, problems []string) {
	for _, n := range f.askNodes(ctx, new(challenges(answers))) {
		listening = listening || n.Listening != ""
		if n.Problem != "" {
			problems = append(problems, n.Node+": "+n.Problem)
		}
	}
	return listening, problems
}

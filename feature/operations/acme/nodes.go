package acme

import (
	"context"
	"encoding/json"
	"time"

	"muster/fsm/cluster"
)

const (
	askNode    = "acme.node" // the body is empty, or the key authorizations to serve
	askTimeout = 3 * time.Second
)

// Node is one node's part in the status.
type Node struct {
	Node      string `json:"node"`
	Listening string `json:"listening"`        // address; "" if it has no listener
	Serves    bool   `json:"serves_installed"` // false if its files or its own installed certificate are newer
	Problem   string `json:"problem"`
}

func (f *Feature) answerNode(body []byte) []byte {
	var answers map[string]string
	if json.Unmarshal(body, &answers) == nil {
		f.responder.offer(answers)
	}
	var n Node
	n.Listening, n.Problem = f.responder.status()
	if f.store != nil && f.served != nil {
		installed, _ := f.store.InstalledCertificate() // the alarm reports the error
		n.Serves = f.served.Certificate().Leaf.Equal(installed.Leaf)
	}
	reply, _ := json.Marshal(n) // plain data
	return reply
}

// askNodes returns a row for each node that serves clients.
func (f *Feature) askNodes(ctx context.Context, body []byte) (all []Node) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	replies := f.router.OldCallNodes(ctx, askNode, body)
	for _, member := range cluster.Nodes(f.router.State()) {
		if member.Witness {
			continue
		}
		var n Node
		if json.Unmarshal(replies[member.ID], &n) != nil {
			n.Problem = textSilent.Text()
		}
		n.Node = member.Name
		all = append(all, n)
	}
	return all
}

// publish is the publisher of an order.
func (f *Feature) publish(ctx context.Context, answers map[string]string) (listening bool, problems []string) {
	body, _ := json.Marshal(answers) // plain data
	for _, n := range f.askNodes(ctx, body) {
		listening = listening || n.Listening != ""
		if n.Problem != "" {
			problems = append(problems, n.Node+": "+n.Problem)
		}
	}
	return listening, problems
}

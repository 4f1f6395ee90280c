package operate

import (
	"context"
	"errors"
	"sync"
	"time"

	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/log"
)

// Nodes returns the members of the cluster.
func (o *Operator) Nodes(ctx context.Context) ([]adminapi.Node, error) {
	o.current(ctx)
	info, _ := cluster.Get(o.p.State)
	counts, heard := cluster.Counts(o.p.State), o.p.Liveness().Nodes
	var out []adminapi.Node
	for _, n := range cluster.Nodes(o.p.State) {
		row := adminapi.Node{ID: n.ID, Name: n.Name, Address: n.ClusterAddr, Listeners: n.Addrs, Publisher: n.ID == info.Publisher,
			Up: n.Up, Since: n.Since, Group: n.Group, Software: n.Software, Users: counts[n.ID], Site: n.Site, Witness: n.Witness,
			Draining: heard[n.ID].Draining}
		if !n.Up {
			row.Withdrawn = heard[n.ID].Outage
		}
		out = append(out, row)
	}
	return out, nil
}

// NewToken creates a join token.
func (o *Operator) NewToken(ctx context.Context, in *adminapi.NewToken) (adminapi.Token, error) {
	e, token := o.p.NewToken(in.For)
	if _, err := o.change(ctx, e); err != nil {
		return adminapi.Token{}, err
	}
	me, _ := cluster.NodeByID(o.p.State, o.p.Self)
	return adminapi.Token{Token: token.Reveal(), Expires: time.Now().Add(in.For).UTC(), Address: me.ClusterAddr}, nil
}

// Limits of a node's removal.
const (
	removeTime  = http.WriteTime - 2*time.Second
	releaseTime = removeTime / 2 // for all logs to take the node's votes before
)

// RemoveNode drains a node's files and removes it. The node gives up its votes before it
// is removed: powered off with one, it could take a log's quorum with it.
func (o *Operator) RemoveNode(ctx context.Context, in *adminapi.RemoveNode) (adminapi.Done, error) {
	ctx, cancel := context.WithTimeout(ctx, removeTime)
	defer cancel()
	o.current(ctx)
	id, err := o.nodeID(in.Name)
	if err != nil {
		return adminapi.Done{}, err
	}
	e := cluster.RemoveEntry(id)
	if err := o.p.State.Check(e); err != nil {
		return adminapi.Done{}, err // it keeps its votes
	}
	if o.p.DrainFiles != nil {
		if err := o.p.DrainFiles(ctx, id, in.AcceptFileLoss); err != nil {
			return adminapi.Done{}, err
		}
	}
	first, end := context.WithTimeout(ctx, releaseTime)
	defer end()
	if err := o.release(first, id); err != nil {
		return adminapi.Done{}, &fault.Error{Code: fault.CodeOf(err), Op: "admin.node", Subject: in.Name, Text: in.Name + " was not removed: " + fault.Public(err), Err: err}
	}
	done, err := o.change(ctx, e)
	if err != nil || id == o.p.Self { // who is removed cannot ask any more
		return done, err
	}
	if err := o.release(ctx, id); err != nil { // a new leader, which did not know of it, may have given a vote back meanwhile
		return done, &fault.Error{Code: fault.CodeOf(err), Op: "admin.node", Subject: in.Name,
			Text: in.Name + " was removed but may still be a Raft voter; leave it running until it stops by itself: " + fault.Public(err), Err: err}
	}
	return done, nil
}

// release has a node give up its vote in every log.
func (o *Operator) release(ctx context.Context, node uint32) error {
	logs := append([]Log{o.p.Replication}, o.p.Logs...)
	errs := make([]error, len(logs))
	var wg sync.WaitGroup
	for i, l := range logs {
		wg.Go(func() { errs[i] = l.Release(ctx, node) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

func (o *Operator) movePublisher(ctx context.Context, in *adminapi.NewPublisher) (adminapi.Done, error) {
	return o.changeNode(ctx, in.Name, cluster.PublisherEntry)
}

func (o *Operator) setSite(ctx context.Context, in *adminapi.SetSite) (adminapi.Done, error) {
	if in.Body.Site == nil {
		return adminapi.Done{}, fault.New(fault.BadRequest, "node.site", in.Name, `the field "site" is required; an empty string removes the site`)
	}
	return o.changeNode(ctx, in.Name, func(id uint32) *log.Entry { return cluster.SiteEntry(id, *in.Body.Site) })
}

// changeNode proposes a change of the named node.
func (o *Operator) changeNode(ctx context.Context, name string, entry func(uint32) *log.Entry) (adminapi.Done, error) {
	o.current(ctx)
	id, err := o.nodeID(name)
	if err != nil {
		return adminapi.Done{}, err
	}
	return o.change(ctx, entry(id))
}

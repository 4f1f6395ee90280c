package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/alecthomas/kong"

	"github.com/dustin/go-humanize"

	"muster/cmd/internal/bootstrap"
	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/security/fips"
	"muster/log"
	"muster/replication"
	"muster/replication/pki"
)

type clusterCmd struct {
	Init     clusterInitCmd     `cmd:"" help:"Create a cluster with this node as its publisher. Start musterd afterwards."`
	Version  clusterVersionCmd  `cmd:"" help:"Show or raise the cluster version, which determines the features that all nodes may use."`
	Recover  clusterRecoverCmd  `cmd:"" help:"Rebuild the cluster from the surviving nodes after quorum is permanently lost. On a stopped node, rebuild from that node alone. Shows the possible data loss first."`
	Refill   clusterRefillCmd   `cmd:"" help:"Mark this stopped node for full resynchronization at its next start."`
	Renumber clusterRenumberCmd `cmd:"" help:"Update the other nodes' addresses on this stopped node. Use it when all nodes move to new IP addresses at once."`
	Example  exampleCmd         `cmd:"" help:"Print an example configuration file (musterd.yaml)."`
}

type exampleCmd struct{}

// Run prints the example.
func (exampleCmd) Run(a *app) error {
	fmt.Fprint(a.out, bootstrap.Example())
	return nil
}

type clusterInitCmd struct {
	Name   string `default:"muster" help:"Display name of the cluster."`
	Domain string `required:"" help:"First IM domain."`
	Site   string `help:"Site (data center) of this node."`
}

// Run founds the cluster in the empty data folder.
func (c *clusterInitCmd) Run(a *app) error {
	conf, err := a.bootstrapFile()
	if err != nil {
		return err
	}
	id, err := replication.Init(replication.InitOptions{Dir: conf.Data, ClusterName: c.Name, Node: placement{Site: c.Site}.member(conf), Domain: c.Domain})
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out, "cluster %s (%s) created in %s with the domain %s\nnext: start musterd --config %s, then muster --config %s user create --admin admin\n",
		c.Name, id.ClusterID, conf.Data, c.Domain, a.config, a.config)
	return nil
}

// member is the node as it introduces itself.
func member(c bootstrap.Config) cluster.Member {
	return cluster.Member{Name: c.Name, ClusterAddr: c.ClusterAdvertise, Addrs: c.Listeners(), Software: fips.Release(version), NewestVersion: log.NewestVersion}
}

type nodeCmd struct {
	List   nodeListCmd   `cmd:"" default:"withargs" help:"List the nodes."`
	Token  nodeTokenCmd  `cmd:"" help:"Create a join token for one new node."`
	Join   nodeJoinCmd   `cmd:"" help:"Join this node to a cluster manually, instead of with muster setup. Start musterd afterwards."`
	Wait   nodeWaitCmd   `cmd:"" help:"Wait until this node serves clients, and show its catch-up progress."`
	Drain  nodeDrainCmd  `cmd:"" help:"Move a node's XMPP clients gradually to other nodes, before maintenance. The node accepts no new clients until it restarts."`
	Site   nodeSiteCmd   `cmd:"" help:"Set a node's site (data center). Raft voters, backup nodes and file replicas are spread over the sites."`
	Remove nodeRemoveCmd `cmd:"" help:"Remove a node permanently. Its uploaded files and users move to the other nodes."`
}

type nodeTokenCmd struct {
	For  time.Duration `default:"24h" help:"Lifetime of the join token."`
	JSON bool          `help:"Print JSON."`
}

// Run makes a token.
func (c *nodeTokenCmd) Run(a *app) error {
	t, err := call(a, adminapi.OpNodeToken, adminapi.NewToken{For: c.For})
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, t)
	}
	fmt.Fprintf(a.out, "%s\n", t.Token)
	fmt.Fprintf(a.errs, "valid once, until %s; on the new node, run muster setup and enter join, the cluster address %s and this token\n", clock(t.Expires), t.Address)
	return nil
}

type nodeJoinCmd struct {
	Address   string `arg:"" help:"Address of any running node with its cluster port, such as im1.example.com:7400."`
	TokenFile string `required:"" help:"File containing the join token from muster node token; - for standard input."`
	placement
}

// Run joins the cluster.
func (c *nodeJoinCmd) Run(a *app) error {
	conf, err := a.bootstrapFile()
	if err != nil {
		return err
	}
	text, err := c.token(a)
	if err != nil {
		return err
	}
	token, err := pki.ParseToken(text)
	if err != nil {
		return err
	}
	id, err := replication.Join(a.ctx, replication.JoinOptions{Dir: conf.Data, Addr: c.Address, Token: token, Node: c.member(conf)})
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out, "%s is node %d of cluster %s\nnext: start musterd --config %s; muster --config %s node wait shows how it catches up\n",
		conf.Name, id.NodeID, id.ClusterID, a.config, a.config)
	warnOfPair(a.errs, id)
	return nil
}

// warnOfPair explains what a cluster of two lacks, if a node has just joined as its second member.
func warnOfPair(w io.Writer, joined *pki.Identity) {
	if len(joined.Peers) == 2 {
		fmt.Fprintln(w, "warning: two nodes without a witness have about twice the outages of one, because the quorum needs both. Join a third node, or a witness with --witness")
	}
}

func (c *nodeJoinCmd) token(a *app) (string, error) {
	if c.TokenFile == "-" {
		return a.readSecret("token")
	}
	token, _, err := readSecretFile(c.TokenFile)
	if _, ok := errors.AsType[*os.PathError](err); ok {
		return "", &fault.Error{Code: fault.NotFound, Op: "node.join", Subject: c.TokenFile, Text: "cannot read the token file " + c.TokenFile, Err: err}
	}
	return token, err
}

type nodeListCmd struct {
	JSON bool `help:"Print JSON."`
}

// Run lists the nodes.
func (c *nodeListCmd) Run(a *app) error {
	nodes, err := call(a, adminapi.OpNodeList, operation.None{})
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, nodes)
	}
	t := newTable(a.out, "ID", "NODE", "ROLE", "UP", "SINCE", "GROUP", "USERS", "CLUSTER PORT", "CLIENTS", "RELEASE", "SITE")
	for _, n := range nodes {
		role := "subscriber"
		switch {
		case n.Publisher:
			role = "publisher"
		case n.Witness:
			role = "witness"
		}
		t.row(fmt.Sprint(n.ID), n.Name, role, yes(n.Up), clock(n.Since), orDash(n.Group), fmt.Sprint(n.Users), n.Address, orDash(n.Listeners["client"]), orDash(n.Software), orDash(n.Site))
	}
	if err := t.flush(); err != nil {
		return err
	}
	for _, n := range nodes {
		if n.Draining {
			fmt.Fprintf(a.errs, "%s is draining and accepts no new clients\n", n.Name)
		}
	}
	return nil
}

type publisherCmd struct {
	kong.Plugins // generated commands
}

// humanBytes renders a size.
func humanBytes(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }

package node

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"slices"

	"muster/edges"
	"muster/edges/http/chat"
	"muster/edges/http/console"
	"muster/edges/http/rest"
	"muster/feature/backups"
	"muster/feature/roles"
	"muster/feature/sso"
	"muster/internal/auth"
	"muster/internal/fault"
)

// administrators are who may use the web console: their passwords are those of clients, their roles the feature's.
type administrators struct {
	*auth.Service
	*roles.Feature
}

// openConsole makes the administrators' web application, the interface for their programs, and everybody's chat.
func (n *Node) openConsole() ([]edges.Route, error) {
	key, err := hkdf.Key(sha256.New, n.identity.ClusterKey, nil, "muster console", 32)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "node.open", "console key")
	}
	who := administrators{Service: n.auth}
	var kept console.Backups
	var saml console.SAML
	for _, f := range n.o.Features {
		switch f := f.(type) {
		case *roles.Feature:
			who.Feature = f
		case *backups.Feature:
			kept = f
		case *sso.Feature:
			saml = f
		}
	}
	n.router.Executor().Transaction = func(ctx context.Context, run func(context.Context) error) error {
		return n.Operator().Transaction(ctx, run)
	}
	c := console.New(console.Options{
		Node: n.identity.Name, Key: key, Temp: n.o.Config.Data, State: n.machine, People: who, SAML: saml, Executor: n.router.Executor(), Reports: n.shelf(), Backups: kept, Network: network{}, Figures: n.askAboutFigures, Logger: n.logger.With("part", "console"),
	})
	n.background.Go(func() { c.Run(n.ctx) })
	api := rest.New(rest.Options{Release: n.o.Release, Executor: n.router.Executor(), State: n.machine, Tokens: who, Auth: n.auth, Temp: n.o.Config.Data})
	talk := chat.New(chat.Options{State: n.machine, Release: n.o.Release, SSO: func() bool { return saml != nil && saml.Enabled() }})
	return append(closedWhile(n.administrationClosed, slices.Concat(c.Routes(), api.Routes())), closedWhile(n.clientsClosed, talk.Routes())...), nil
}

// openSSO gives the single sign-on feature its secrets. It returns nil if the node does not have the feature.
func (n *Node) openSSO() (auth.Bearers, error) {
	key, err := hkdf.Key(sha256.New, n.identity.ClusterKey, nil, "muster single sign-on", 32)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "node.open", "single sign-on key")
	}
	for _, f := range n.o.Features {
		if f, ok := f.(*sso.Feature); ok {
			f.Use(vault{n}, key)
			return f, nil
		}
	}
	return nil, nil
}

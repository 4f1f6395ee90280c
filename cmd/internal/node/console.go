package node

import (
	"context"
	"slices"
	"time"

	"muster/auth"
	"muster/edges"
	"muster/edges/http/chat"
	"muster/edges/http/console"
	"muster/edges/http/rest"
	peering "muster/feature/identity/peers/state"
	"muster/internal/model/botapi"
	"muster/internal/operation"
)

// administrators are who may use the web console: their passwords are those of clients, their roles the feature's.
type administrators struct {
	*auth.Service
	roleBook
}

// roleBook is the feature that knows roles, console sessions and API tokens.
type roleBook interface {
	rest.Tokens
	Role(user string) operation.Role
	RoleHolders() map[string]bool
	EndSession(ctx context.Context, session []byte, until time.Time) error
	Ended(session []byte, until time.Time) bool
}

// openConsole makes the administrators' web application, the interface for their programs, and everybody's chat.
func (n *Node) openConsole() []edges.Route {
	who, saml := administrators{n.auth, part[roleBook](n)}, part[console.SAML](n)
	c := console.New(console.Options{
		Node: n.identity.Name, Key: n.key("muster console"), Temp: n.o.Config.Data, State: n.machine, People: who, SAML: saml, TOTP: part[console.TOTP](n), Executor: n.router.Executor(), Reports: n.shelf(), Backups: part[console.Backups](n), Figures: n.askAboutFigures, Logger: n.logger.With("part", "console"),
		Manual: n.o.Manual, RunOn: n.runAction, Online: n.hot.Online,
	})
	n.background.Go(func() { c.Run(n.ctx) })
	api := rest.New(rest.Options{Release: n.o.Release, Executor: n.router.Executor(), State: n.machine, Tokens: who, Auth: n.auth, Temp: n.o.Config.Data})
	talk := chat.New(chat.Options{State: n.machine, Release: n.o.Release, SSO: n.auth.SAMLEnabled, SSOOnly: n.auth.ChatRequiresSSO, PeerDomains: n.peerDomains})
	bots := rest.BotRoutes(part[botapi.Sender](n), n.logger)
	return append(closedWhile(n.administrationClosed, slices.Concat(c.Routes(), api.Routes())), closedWhile(n.clientsClosed, slices.Concat(talk.Routes(), bots))...)
}

func (n *Node) peerDomains() (all []string) {
	for _, peer := range peering.Peers(n.machine) {
		all = append(all, peer.Domains...)
	}
	return all
}

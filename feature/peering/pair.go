package peering

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"muster/feature/identity/peers/state"
	"muster/feature/identity/peers/state/peeringpb"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/admin/peeringapi"
	"muster/internal/fault"
	"muster/internal/network/peerlink"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/log"
)

const (
	defaultTokenMinutes = 60
	maxTokenMinutes     = 7 * 24 * 60
	defaultClusterPort  = "7400"
)

var notInLabel = regexp.MustCompile(`[^a-z0-9]+`)

// prepare checks that this cluster can pair, and returns its description under the requested name.
func (f *Feature) prepare(name string) (*peeringpb.Cluster, error) {
	r := f.router.State()
	info, _ := cluster.Get(r)
	if f.host.Identity == nil {
		return nil, errNotReady
	}
	if err := f.ready(); err != nil {
		return nil, err
	}
	self := f.describe()
	if name = strings.ToLower(strings.TrimSpace(name)); name != "" {
		self.Name = name
	} else if self.Name == "" {
		name = notInLabel.ReplaceAllString(strings.ToLower(info.Name), "-")
		self.Name = strings.Trim(name[:min(len(name), 32)], "-")
	}
	for _, n := range self.Nodes {
		if !qualified(n.Address) {
			return nil, fault.New(fault.NotAcceptable, "peer.pair", n.Name, fmt.Sprintf("the address of node %s, %s, is neither an FQDN nor an IP address, so peers may not resolve it; run muster settings set peering.address ADDRESS --node %s", n.Name, n.Address, n.Name))
		}
	}
	return self, state.CheckLocalName(r, self.Name)
}

func (f *Feature) invite(ctx context.Context, in *peeringapi.Invite) (*peeringapi.Invitation, error) {
	minutes := in.Minutes
	if minutes == 0 {
		minutes = defaultTokenMinutes
	}
	if minutes < 0 || minutes > maxTokenMinutes {
		return nil, fault.New(fault.BadRequest, "peer.invite", "minutes", fmt.Sprintf("the token's lifetime must be 1 to %d minutes", maxTokenMinutes))
	}
	self, err := f.prepare(in.LocalName)
	if err != nil {
		return nil, err
	}
	token := peerlink.NewToken(f.host.Identity.Fingerprint())
	hash, expires := sha256.Sum256(token.Secret), time.Now().Add(time.Duration(minutes)*time.Minute).Truncate(time.Second)
	if err := f.router.Propose(ctx, state.InviteEntry(hash[:], expires, self.Name)); err != nil {
		return nil, err
	}
	here := max(0, slices.IndexFunc(self.Nodes, func(n *peeringpb.Node) bool { return n.Id == f.router.Node() }))
	out := &peeringapi.Invitation{LocalName: self.Name, Address: self.Nodes[here].Address, Token: token.Reveal(), Expires: expires}
	out.Command = "muster peer add " + out.Address
	return out, nil
}

// add redeems a token. The inviting cluster commits first; if this one then fails, the same command can be repeated.
func (f *Feature) add(ctx context.Context, in *peeringapi.Add) (*peeringapi.Added, error) {
	token, err := peerlink.ParseToken(in.Token)
	if err != nil {
		return nil, err
	}
	address := withPort(strings.TrimSpace(in.Address), defaultClusterPort)
	if !state.ValidAddress(address) {
		return nil, fault.New(fault.BadRequest, "peer.add", "address", "the address must be an FQDN or IP address with an optional port, such as im1.example.com:"+defaultClusterPort)
	}
	self, err := f.prepare(in.LocalName)
	if err != nil {
		return nil, err
	}
	if bytes.Equal(token.CA[:], self.Ca) {
		return nil, fault.New(fault.BadRequest, "peer.add", "token", "the token was created by this cluster or by a restored copy of it; run muster peer add on the other cluster, or restore the copy with --new-key")
	}
	if err := state.CheckRoom(f.router.State(), token.CA.ID()); err != nil {
		return nil, err
	}
	req := &peeringpb.PairRequest{Secret: token.Secret, Cluster: self}
	for _, p := range state.Peers(f.router.State()) {
		if state.ID(p) != token.CA.ID() {
			req.Taken = append(req.Taken, p.Name)
		}
	}
	c, reply, _, err := f.connect(ctx, address, func(s peerlink.Subject) error {
		if s.CA != token.CA {
			return fault.New(fault.Unauthorized, "peer.add", address, address+" does not belong to the cluster that created the token; check the address")
		}
		return nil
	}, openPair, fsm.Encode(req))
	if fault.Is(err, fault.Unauthorized) || fault.Is(err, fault.Forbidden) { // interfaces would take these for the administrator's own
		return nil, fault.New(fault.NotAcceptable, "peer.add", address, fault.Public(err))
	} else if err != nil {
		return nil, err
	}
	_ = c.Close()
	peer := new(peeringpb.Cluster)
	if err := decode(reply, peer); err != nil {
		return nil, err
	}
	if err := checkPair(self, peer, token.CA); err != nil {
		return nil, err
	}
	if err := f.router.Propose(ctx, state.AddEntry(peer, self.Name, nil)); err != nil {
		return nil, err
	}
	f.refresh()
	out := &peeringapi.Added{Peer: peer.Name, LocalName: self.Name, Domains: peer.Domains}
	for _, n := range peer.Nodes {
		out.Addresses = append(out.Addresses, n.Address)
	}
	return out, nil
}

// checkPair checks the description of a cluster that has proven a CA.
func checkPair(self, peer *peeringpb.Cluster, ca peerlink.Fingerprint) error {
	if err := state.Check(peer); err != nil {
		return err
	}
	switch {
	case !bytes.Equal(peer.Ca, ca[:]) || bytes.Equal(peer.Ca, self.Ca) || !peerlink.Chain(peer.CaChain).Verify(ca):
		return fault.New(fault.BadRequest, "peer.add", peer.Name, "the CA that the peer cluster announced does not match its TLS certificate, or is this cluster's own CA; create a new peering token with muster peer invite on the other cluster")
	case peer.Scheme != self.Scheme:
		return fault.New(fault.Conflict, "peer.add", peer.Name, fmt.Sprintf("the IM address schemes differ: cluster %s uses %s and cluster %s uses %s; change the scheme (%s) of one cluster first",
			self.Name, self.Scheme, peer.Name, peer.Scheme, SchemeSetting))
	}
	return nil
}

// servePair is the inviting side of add. It reveals and writes nothing without a valid token.
func (f *Feature) servePair(c *conn, payload []byte) (reply []byte, err error) {
	var req peeringpb.PairRequest
	if err := decode(payload, &req); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(f.ctx, connectTimeout)
	defer cancel()
	if err := f.barrier(ctx); err != nil {
		return nil, err
	}
	hash, id := sha256.Sum256(req.Secret), c.subject.CA.ID()
	if err := state.CheckInvitation(f.router.State(), hash[:], id, time.Now()); err != nil {
		f.router.Logger().Warn("peer_token_refused", "remote", c.RemoteAddr().String(), "error", err)
		return nil, err
	}
	self := f.describe()
	if err := checkPair(self, req.Cluster, c.subject.CA); err != nil {
		return nil, err
	}
	if slices.Contains(req.Taken, self.Name) {
		return nil, fault.New(fault.Conflict, "peer.add", self.Name, "cluster "+req.Cluster.Name+" already has another peer named "+self.Name+"; remove that peer, or create a token with another --local-name")
	}
	ctx = operation.As(ctx, operation.Caller{Name: "peer " + req.Cluster.Name, Surface: "peer", From: c.RemoteAddr().String()})
	ctx, done := f.router.Executor().Attach(ctx, "peer.accept", req.Cluster.Name)
	err = f.router.Propose(ctx, state.AddEntry(req.Cluster, self.Name, hash[:]))
	done(err)
	f.refresh()
	return fsm.Encode(self), err
}

func (f *Feature) find(name string) (Peer, error) {
	f.refresh() // the view may lag a change that the caller has just made on another node
	if p, ok := f.PeerByName(strings.ToLower(strings.TrimSpace(name))); ok {
		return p, nil
	}
	return Peer{}, errNoPeer
}

var textRemoved = phrase.New("peer.removed", "Peer %s removed. Remove this cluster there too.")

// BeforeRemove registers fn to refuse the removal of a peer that would lose files. Call it before the router starts.
func (f *Feature) BeforeRemove(fn func(ctx context.Context, peerID string) error) {
	f.beforeRemove = fn
}

func (f *Feature) remove(ctx context.Context, in *peeringapi.Removal) (*peeringapi.Removed, error) {
	p, err := f.find(in.Peer)
	if err == nil && f.beforeRemove != nil && !in.AcceptFileLoss {
		err = f.beforeRemove(ctx, p.ID)
	}
	if err != nil {
		return nil, err
	}

	defer f.refresh()
	entries := append(f.withdrawMoveConsent(p.Name), state.RemoveEntry(p.ID))
	return &peeringapi.Removed{Text: textRemoved.Text(p.Name), Peer: p.Name}, f.router.Propose(ctx, entries...)
}

// AcceptMovesSetting lists the peers that may move users to this cluster. Package move declares it.
const AcceptMovesSetting = "peering.accept_moves_from"

// withdrawMoveConsent returns the entries that delete a name from AcceptMovesSetting, so that no later peer inherits it.
func (f *Feature) withdrawMoveConsent(peer string) []*log.Entry {
	value, _, _ := config.Effective(f.router.State(), AcceptMovesSetting, 0)
	listed := strings.Fields(value)
	others := slices.DeleteFunc(slices.Clone(listed), func(name string) bool { return strings.EqualFold(name, peer) })
	if len(others) == len(listed) {
		return nil
	}
	return []*log.Entry{config.SetEntry(AcceptMovesSetting, strings.Join(others, " "), 0)}
}

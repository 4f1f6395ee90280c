package replication

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/security/tlspolicy"
	"muster/log"
	"muster/replication/mesh"
	"muster/replication/pki"
)

// Limits of the join protocol, whose peer is initially unauthenticated.
const (
	maxJoin         = 64 << 10         // maximum size of a join request or response, in bytes
	joinReadTimeout = 10 * time.Second // timeout for receiving the join request
	joinTimeout     = 20 * time.Second // timeout for the whole join exchange
	maxJoining      = 4                // maximum number of joins handled concurrently
)

// joinRequest is sent by a joining node, as JSON with a four-byte length prefix.
type joinRequest struct {
	Token   []byte         `json:"token"` // the token's secret
	Node    cluster.Member `json:"node"`
	Request []byte         `json:"request"` // certificate request, DER
}

// joinResponse is the member's reply to a joinRequest.
type joinResponse struct {
	Code       fault.Code `json:"code,omitempty"`
	Text       string     `json:"text,omitempty"`
	ClusterID  string     `json:"cluster_id,omitempty"`
	NodeID     uint32     `json:"node_id,omitempty"`
	Cert       []byte     `json:"cert,omitempty"` // the new node's certificate, DER-encoded
	ClusterKey []byte     `json:"cluster_key,omitempty"`
	Peers      []pki.Peer `json:"peers,omitempty"`
	Fence      *pki.Fence `json:"fence,omitempty"`
	Placed     bool       `json:"placed,omitempty"` // true if the responding member's release supports sites and witness nodes
}

// Join adds this node to a cluster. It presents the join token to any member, receives a node ID, a certificate and the
// cluster key, and saves this identity in the data directory. The node can then be started.
//
// Faults: Conflict (the directory belongs to a cluster), Unauthorized (the token is wrong, used or expired, or the
// address belongs to another cluster), Unavailable (the member is unreachable).
func Join(ctx context.Context, opts JoinOptions) (*pki.Identity, error) {
	if err := CreateDataDir(opts.Dir); err != nil {
		return nil, err
	}
	if opts.Network == nil {
		opts.Network = mesh.TCP{}
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	key, err := pki.NewNodeKey()
	if err != nil {
		return nil, err
	}
	csr, err := pki.Request(key, opts.Node.Name)
	if err != nil {
		return nil, err
	}
	ca, reply, err := requestJoin(ctx, opts, csr)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(reply.Cert)
	if err != nil || len(reply.ClusterKey) != pki.KeySize {
		return nil, fault.New(fault.Internal, "replication.join", opts.Addr, "the cluster node's response is malformed; check that both nodes run compatible releases")
	}
	if (opts.Node.Witness || opts.Node.Site != "") && !reply.Placed {
		return nil, fault.New(fault.NotSupported, "replication.join", opts.Addr, "the node at "+opts.Addr+" runs a release without sites and witnesses, and added "+
			opts.Node.Name+" as an ordinary node; run `muster node remove "+opts.Node.Name+"` there, upgrade the cluster and join again")
	}
	id := &pki.Identity{ClusterID: reply.ClusterID, NodeID: reply.NodeID, Name: opts.Node.Name, Peers: reply.Peers, Fence: reply.Fence,
		Key: key, Cert: cert, CA: ca, ClusterKey: reply.ClusterKey}
	return id, id.Save(opts.Dir)
}

// requestJoin sends the join request. It returns the cluster's CA certificate, which the token pins, and the successful
// response.
func requestJoin(ctx context.Context, opts JoinOptions, csr []byte) (*x509.Certificate, *joinResponse, error) {
	raw, err := opts.Network.Dial(ctx, opts.Addr)
	if err != nil {
		return nil, nil, &fault.Error{Code: fault.Unavailable, Op: "replication.join", Subject: opts.Addr, Text: "no cluster node is reachable at " + opts.Addr, Err: err}
	}
	defer raw.Close()
	deadline, _ := ctx.Deadline()
	_ = raw.SetDeadline(deadline)
	var ca *x509.Certificate
	conn := tls.Client(raw, tlspolicy.Cluster(&tls.Config{NextProtos: []string{mesh.ALPNJoin},
		InsecureSkipVerify: true, // VerifyConnection checks against the CA that the token pins
		VerifyConnection: func(st tls.ConnectionState) (err error) {
			ca, err = pinnedCA(st.PeerCertificates, opts.Token.Fingerprint)
			return err
		}}))
	if err := conn.HandshakeContext(ctx); err != nil {
		if f, ok := err.(*fault.Error); ok {
			return nil, nil, f
		}
		return nil, nil, joinBroken(opts.Addr, err)
	}
	req, err := json.Marshal(joinRequest{Token: opts.Token.Secret, Node: opts.Node, Request: csr})
	if err != nil {
		return nil, nil, fault.Wrap(err, fault.Internal, "replication.join", "")
	}
	if err := writeMessage(conn, req); err != nil {
		return nil, nil, joinBroken(opts.Addr, err)
	}
	var reply joinResponse
	if err := readJSON(conn, &reply); err != nil {
		return nil, nil, joinBroken(opts.Addr, err)
	}
	if reply.Code != 0 {
		return nil, nil, fault.New(reply.Code, "replication.join", opts.Addr, reply.Text)
	}
	return ca, &reply, nil
}

func joinBroken(addr string, err error) error {
	return &fault.Error{Code: fault.Unavailable, Op: "replication.join", Subject: addr,
		Text: "the connection to " + addr + " was interrupted; is it the cluster port of a running node?", Err: err}
}

// pinnedCA finds the CA with the token's fingerprint in chain and checks that it signed the member's certificate.
func pinnedCA(chain []*x509.Certificate, fingerprint [32]byte) (*x509.Certificate, error) {
	for _, c := range chain {
		if len(chain) > 1 && pki.Fingerprint(c) == fingerprint && chain[0].CheckSignatureFrom(c) == nil {
			return c, nil
		}
	}
	return nil, fault.New(fault.Unauthorized, "replication.join", "", "the node at this address belongs to another cluster than the token; check the address and the token")
}

func writeMessage(w io.Writer, b []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	return err
}

// readJSON reads a message of at most maxJoin bytes.
func readJSON(r io.Reader, into any) error {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > maxJoin {
		return fmt.Errorf("a message of %d bytes is too large", n)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return err
	}
	return json.Unmarshal(b, into)
}

// Gatekeeper admits joining nodes, fences the nodes that a recovery excluded, and renews this node's certificate.
type Gatekeeper struct {
	Group   *Group
	Machine *fsm.Machine
	Mesh    *mesh.Mesh
	Dir     string       // data directory, where the renewed certificate is saved
	Logger  *slog.Logger // nil: slog.Default()
	Audited bool         // true if the state machine includes the audit log module

	joining chan struct{}
	saving  sync.Mutex // held while the identity is being changed
}

// Start serves joining nodes on the mesh, and renews certificates until the context ends.
func (k *Gatekeeper) Start(ctx context.Context) {
	if k.Logger == nil {
		k.Logger = slog.Default()
	}
	k.joining = make(chan struct{}, maxJoining)
	k.Mesh.HandleJoin(k.serve)
	go k.renewLoop(ctx)
	k.Group.done.Go(func() { k.removeLost(k.Group.ctx) })
}

// serve handles one join connection.
func (k *Gatekeeper) serve(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(joinTimeout))
	var reply joinResponse
	select {
	case k.joining <- struct{}{}:
		defer func() { <-k.joining }()
		a, err := k.join(conn)
		if err != nil {
			k.Logger.Warn("node_join_refused", "remote", conn.RemoteAddr().String(), "err", err)
			a = joinResponse{Code: fault.CodeOf(err), Text: fault.Public(err)}
		}
		reply = a
	default:
		reply = joinResponse{Code: fault.Overloaded, Text: "other nodes are joining; try again in a moment"}
	}
	if b, err := json.Marshal(reply); err == nil {
		_ = writeMessage(conn, b)
	}
}

func (k *Gatekeeper) join(conn net.Conn) (joinResponse, error) {
	_ = conn.SetReadDeadline(time.Now().Add(joinReadTimeout))
	var req joinRequest
	if err := readJSON(conn, &req); err != nil {
		return joinResponse{}, &fault.Error{Code: fault.BadRequest, Op: "replication.join", Text: "the other node's cluster membership request is malformed", Err: err}
	}
	ca, err := k.openCA()
	if err != nil {
		return joinResponse{}, err
	}
	now, err := k.Group.now(k.Group.ctx)
	if err != nil {
		return joinResponse{}, err
	}
	node, err := k.admit(&req, now)
	if err != nil {
		return joinResponse{}, err
	}
	me := k.Mesh.Identity()
	cert, err := ca.Within(me.Fence).Sign(req.Request, me.ClusterID, node, req.Node.Name, now)
	if err != nil {
		return joinResponse{}, err
	}
	k.Logger.Info("node_joined", "node", node, "name", req.Node.Name, "remote", conn.RemoteAddr().String())
	return joinResponse{ClusterID: me.ClusterID, NodeID: node, Cert: cert, ClusterKey: me.ClusterKey, Peers: k.peers(), Fence: me.Fence, Placed: true}, nil
}

// admit proposes the log entry that adds the joining node, and returns the new node ID. The state machine validates the
// join token.
func (k *Gatekeeper) admit(req *joinRequest, now time.Time) (uint32, error) {
	ctx, cancel := context.WithTimeout(context.Background(), joinTimeout)
	defer cancel()
	e := cluster.JoinEntry(cluster.HashToken(req.Token), req.Node)
	e.Time, e.Actor, e.Surface = now, "node:"+req.Node.Name, "join"
	if err := k.precheck(ctx, e); err != nil {
		return 0, err // reject locally, so that guessing join tokens cannot add entries to the Raft log
	}
	if (req.Node.Witness || req.Node.Site != "") && k.Machine.Version() < cluster.SitesSince {
		return 0, fault.New(fault.NotSupported, "replication.join", req.Node.Name,
			fmt.Sprintf("sites and witnesses require cluster version %d; raise it with `muster cluster version`, then join again", cluster.SitesSince))
	}
	res, err := k.Group.Propose(ctx, e)
	if err != nil {
		return 0, err
	}
	return cluster.NodeIDResult(res[0].Value), res[0].Err
}

// precheck validates e against the local state. If that fails, it catches up with the leader and checks again.
func (k *Gatekeeper) precheck(ctx context.Context, e *log.Entry) error {
	if k.Machine.Check(e) == nil {
		return nil
	}
	index, err := k.Group.ReadIndex(ctx)
	if err == nil {
		err = k.Group.WaitIndex(ctx, index)
	}
	if err != nil {
		return err
	}
	return k.Machine.Check(e)
}

func (k *Gatekeeper) peers() (out []pki.Peer) {
	for _, n := range cluster.Nodes(k.Machine) {
		out = append(out, pki.Peer{ID: n.ID, Addr: n.ClusterAddr})
	}
	return out
}

// openCA decrypts the cluster's CA key with this node's cluster key and returns the CA.
func (k *Gatekeeper) openCA() (*pki.CA, error) {
	info, ok := cluster.Get(k.Machine)
	sealed, have := cluster.Secret(k.Machine, pki.SecretCAKey)
	if !ok || !have {
		return nil, fault.New(fault.Unavailable, "replication.authority", "", "this node has not caught up yet; try again in a moment")
	}
	return pki.OpenCA(info.CACert, sealed, k.Mesh.Identity().ClusterKey)
}

const renewInterval = time.Hour // interval between checks of the node certificate's expiry

func (k *Gatekeeper) renewLoop(ctx context.Context) {
	tick := time.NewTicker(renewInterval)
	defer tick.Stop()
	for {
		if id := k.Mesh.Identity(); id.Cert != nil && pki.NeedsRenewal(id.Cert, time.Now()) {
			_, err := k.Group.now(ctx)
			if err == nil || fault.Is(err, fault.NoQuorum) { // with an expired certificate, no peer can confirm the clock
				err = k.Renew()
			}
			if err != nil {
				k.Logger.Error("certificate_renewal_failed", "expires", id.Cert.NotAfter, "err", err)
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// Renew issues a new certificate for this node's key and activates it at once. Every member can sign, because the
// encrypted CA key is replicated.
func (k *Gatekeeper) Renew() error {
	ca, err := k.openCA()
	if err != nil {
		return err
	}
	k.saving.Lock()
	defer k.saving.Unlock()
	id := *k.Mesh.Identity()
	if err := id.Certify(ca, time.Now()); err != nil {
		return err
	}
	if err := id.Save(k.Dir); err != nil {
		return err
	}
	k.Mesh.SetIdentity(&id)
	k.Logger.Info("certificate_renewed", "expires", id.Cert.NotAfter)
	return nil
}

// NewToken creates a join token for one node. It returns the entry to propose and the token for the operator.
func (k *Gatekeeper) NewToken(life time.Duration) (*log.Entry, pki.Token) {
	t := pki.NewToken(pki.Fingerprint(k.Mesh.Identity().CA))
	return cluster.TokenEntry(cluster.HashToken(t.Secret), time.Now().Add(life)), t
}

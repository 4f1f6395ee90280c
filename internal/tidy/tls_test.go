package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// outsideTLSPolicy lists the code that needs no TLS policy.
var outsideTLSPolicy = []string{
	"internal/security/tlspolicy", "internal/security/certs/verify_server.go",
	// Test tools, simulators and examples.
	"cmd/internal/callmanager", "cmd/internal/demo", "cmd/internal/exchange", "cmd/internal/nodetest", "cmd/internal/simulation", "cmd/musterbench",
	"docs", "internal/outside/proxytest", "internal/testutil", "testdata",
	// Probes of the cluster's own listeners, which enforce the profile.
	"cmd/internal/node/checks/login.go", "internal/network/xmppclient", "edges/turn/health.go", "edges/turn/relay/client.go",
	// HTTP over the Unix socket and over node links.
	"edges/http/adminapi/client.go", "feature/filetransfer/files/node_transfer.go",
}

// tlsHandOffs lists the functions in which a configuration passes through the policy elsewhere, and says where.
var tlsHandOffs = map[string]string{
	"edges/http/server.go:Serve":                  "its callers",
	"edges/s2s/certificate.go:serverTLS":          "its callers",
	"edges/sip/peers.go:mutualTLS":                "the SIP listeners",
	"edges/turn/relay/tcp.go:*":                   "relay.Options.TLS",
	"edges/xmpp/negotiate.go:handshake":           "Server.tlsConfig",
	"edges/xmpp/tls.go:tlsConfig":                 "its result",
	"edges/xmpp/tls_tickets.go:certificateConfig": "Server.tlsConfig",
	"feature/peering/connect.go:*":                "peerlink.Identity.ClientConfig",
	"feature/presence/pws/callbacks.go:*":         "Policy.Transport",
	"internal/outside/transport.go:Transport":     "Policy.Transport",
	"replication/mesh/handshake.go:*":             "acceptConfig",
	"replication/mesh/mesh.go:*":                  "clientConfig",
}

var (
	// policyCall matches a function that applies the policy to its arguments.
	policyCall = regexp.MustCompile(`^tlspolicy\.Cluster$|(TLS\(\)|\b[pP]olicy)\.(Server|HTTPS|Config|StartTLS|Transport)$`)
	// handshakeCall matches a function that makes handshakes with the configuration in its last argument.
	handshakeCall = regexp.MustCompile(`^tls\.(Client|Server|NewListener|Listen|Dial|DialWithDialer)$|\.StartTLS$`)
	defaultHTTP   = regexp.MustCompile(`^(net)?http\.(DefaultClient|DefaultTransport|Get|Head|Post|PostForm)$`)
	profileFields = []string{"MinVersion", "MaxVersion", "CipherSuites", "CurvePreferences"}
)

// TestTLSFollowsThePolicy: a connection that bypasses package tlspolicy ignores tls.profile and the CRLs.
func TestTLSFollowsThePolicy(t *testing.T) {
	tree := load(t)
	used := map[string]bool{}
	for _, f := range tree.Files {
		if f.Test || within(f.Path, outsideTLSPolicy) {
			continue
		}
		for _, decl := range f.AST.Decls {
			key := f.Path + ":*"
			if fn, ok := decl.(*ast.FuncDecl); ok && tlsHandOffs[key] == "" {
				key = f.Path + ":" + fn.Name.Name
			}
			for _, b := range tlsBypasses(decl) {
				if used[key] = true; b.always || tlsHandOffs[key] == "" {
					t.Errorf("%s: %s; see package tlspolicy", tree.Fset.Position(b.pos), b.what)
				}
			}
		}
	}
	for key := range tlsHandOffs {
		if !used[key] {
			t.Errorf("tlsHandOffs lists %s needlessly", key)
		}
	}
}

type tlsBypass struct {
	pos    token.Pos
	what   string
	always bool // no hand-off excuses it
}

func tlsBypasses(root ast.Node) (all []tlsBypass) {
	applies := func(e ast.Expr) bool {
		call, ok := e.(*ast.CallExpr)
		return ok && policyCall.MatchString(types.ExprString(call.Fun))
	}
	field := func(name *ast.Ident, value ast.Expr) {
		switch {
		case slices.Contains(profileFields, name.Name):
			all = append(all, tlsBypass{name.Pos(), name.Name + " belongs to the TLS profile", true})
		case (name.Name == "TLSConfig" || name.Name == "TLSClientConfig") && !applies(value):
			all = append(all, tlsBypass{name.Pos(), name.Name + " does not come from the policy", false})
		}
	}
	ast.PreorderStack(root, nil, func(n ast.Node, stack []ast.Node) bool {
		covered := func() bool {
			return slices.ContainsFunc(stack, func(outer ast.Node) bool { e, ok := outer.(ast.Expr); return ok && applies(e) })
		}
		switch n := n.(type) {
		case *ast.CompositeLit:
			switch name := strings.TrimPrefix(types.ExprString(n.Type), "net"); {
			case n.Type == nil:
			case (name == "tls.Config" || name == "tls.Dialer" || name == "http.Transport") && !covered():
				all = append(all, tlsBypass{n.Pos(), "this " + name + " is not passed to the policy", false})
			case name == "http.Client" && !slices.ContainsFunc(n.Elts, func(e ast.Expr) bool {
				pair, ok := e.(*ast.KeyValueExpr)
				return ok && types.ExprString(pair.Key) == "Transport"
			}):
				all = append(all, tlsBypass{n.Pos(), "this client uses http.DefaultTransport", true})
			}
		case *ast.CallExpr:
			name := types.ExprString(n.Fun)
			if handshakeCall.MatchString(name) && len(n.Args) > 0 && !applies(n.Args[len(n.Args)-1]) && !applies(n) && !covered() {
				all = append(all, tlsBypass{n.Pos(), "the configuration of " + name + " does not come from the policy", false})
			}
		case *ast.SelectorExpr:
			if name := types.ExprString(n); defaultHTTP.MatchString(name) {
				all = append(all, tlsBypass{n.Pos(), name + " has no policy", true})
			}
		case *ast.KeyValueExpr:
			if name, ok := n.Key.(*ast.Ident); ok {
				field(name, n.Value)
			}
		case *ast.AssignStmt:
			for i, left := range n.Lhs {
				if s, ok := left.(*ast.SelectorExpr); ok {
					field(s.Sel, n.Rhs[min(i, len(n.Rhs)-1)])
				}
			}
		}
		return true
	})
	return all
}

func TestTLSBypassesAreFound(t *testing.T) {
	for code, want := range map[string]int{
		`live.TLS().Connect(ctx, raw, tlspolicy.Link{})`:             0,
		`tls.Server(raw, live.TLS().Server("x", &tls.Config{}))`:     0,
		`tls.Client(raw, &tls.Config{})`:                             2,
		`tls.Dial("tcp", address, nil)`:                              1,
		`policy.Server("x", &tls.Config{MinVersion: 1})`:             1,
		`library.Open(&tls.Config{})`:                                1,
		`(&http.Client{Timeout: 1}).Do(r)`:                           1,
		`(&http.Client{Transport: &http.Transport{}}).Do(r)`:         1,
		`http.Get(address)`:                                          1,
		`func() { server.TLSConfig = base; c.CipherSuites = nil }()`: 2,
	} {
		e, err := parser.ParseExpr(code)
		if err != nil {
			t.Fatal(err)
		}
		if got := tlsBypasses(e); len(got) != want {
			t.Errorf("%s: %v", code, got)
		}
	}
}

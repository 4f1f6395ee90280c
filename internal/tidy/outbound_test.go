package tidy

import (
	"go/ast"
	"go/parser"
	"go/types"
	"regexp"
	"slices"
	"testing"
)

// clusterLinks connect Muster nodes, which trust only their own CAs and follow no setting.
var clusterLinks = []string{"replication", "internal/network/peerlink", "feature/peering/connect.go"}

// withoutProxy lists the files that make an HTTP transport without outside.Hub.Transport.
var withoutProxy = table(`
internal/outside/transport.go: it adds the proxy
feature/filetransfer/files/content_scan.go: the scanner is internal, and users' files must not pass a proxy
feature/presence/pws/callbacks.go: pws.callback_networks is checked against the address that is dialed
`)

var (
	clientFields    = []string{"RootCAs", "InsecureSkipVerify", "GetClientCertificate", "TLSClientConfig"}
	clientCall      = regexp.MustCompile(`^tls\.(Client|Dial|Dialer|DialWithDialer)$|^certs\.Recognise$`)
	directTransport = regexp.MustCompile(`(TLS\(\)|\b[pP]olicy)\.Transport$`)
)

// TestOutboundTLSUsesALink: a client that is built by hand misses the trust store, the proxy or the client certificate.
func TestOutboundTLSUsesALink(t *testing.T) {
	tree := load(t)
	for _, f := range tree.Files {
		if f.Test || within(f.Path, outsideTLSPolicy) || within(f.Path, clusterLinks) {
			continue
		}
		for _, e := range ownClients(f.AST, withoutProxy[f.Path] != "") {
			t.Errorf("%s: instead of %s, pass a tlspolicy.Link to Policy.Connect or outside.Hub.Transport",
				tree.Fset.Position(e.Pos()), types.ExprString(e))
		}
	}
}

func ownClients(root ast.Node, direct bool) (all []ast.Expr) {
	for n := range ast.Preorder(root) {
		switch n := n.(type) {
		case *ast.Ident:
			if slices.Contains(clientFields, n.Name) {
				all = append(all, n)
			}
		case *ast.SelectorExpr:
			name := types.ExprString(n)
			skipsProxy := !direct && n.Sel.Name == "Transport" && directTransport.MatchString(name)
			if skipsProxy || clientCall.MatchString(name) {
				all = append(all, n)
			}
		}
	}
	return all
}

func TestOwnClientsAreFound(t *testing.T) {
	for code, want := range map[string]int{
		`hub.Transport(tlspolicy.Link{CAs: cas})`:                  0,
		`live.TLS().Transport(link, &http.Transport{})`:            1,
		`tls.Client(raw, &tls.Config{RootCAs: pool})`:              2,
		`func() { policy.Config(link).InsecureSkipVerify = true }`: 1,
	} {
		e, err := parser.ParseExpr(code)
		if err != nil {
			t.Fatal(err)
		}
		if got := ownClients(e, false); len(got) != want {
			t.Errorf("%s: %v", code, got)
		}
	}
}

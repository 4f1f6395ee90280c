package node

import (
	"bytes"
	"context"
	"slices"
	"time"

	"muster/cmd/internal/node/hardening"
	"muster/internal/rpc"
	"muster/internal/security/certs"
)

const (
	askHardening  rpc.Member[rpc.Null, hardening.Facts] = "hardening"     // the name of the request between nodes
	hardeningTime                                       = 3 * time.Second // for a node's answer
)

func (n *Node) serveHardening(context.Context, uint32, rpc.Null) (hardening.Facts, error) {
	f := hardening.Inspect(n.o.Config)
	f.Node = n.identity.Name
	f.SelfSigned = slices.ContainsFunc(n.certs.Sources(), func(s *certs.Source) bool {
		leaf := s.Certificate().Leaf
		return bytes.Equal(leaf.RawIssuer, leaf.RawSubject)
	})
	return f, nil
}

// askAboutHardening returns the facts of each node that answers, including witnesses.
func (n *Node) askAboutHardening(ctx context.Context) map[string]hardening.Facts {
	all := map[string]hardening.Facts{}
	askAll(ctx, n, askHardening, hardeningTime, rpc.Null{}, func(f hardening.Facts) { all[f.Node] = f })
	return all
}

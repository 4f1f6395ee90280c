package node

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"time"

	"muster/cmd/internal/node/hardening"
	"muster/internal/security/certs"
)

const (
	askHardening  = "hardening"     // the name of the request between nodes
	hardeningTime = 3 * time.Second // for a node's answer
)

func (n *Node) serveHardening(context.Context, uint32, []byte) ([]byte, error) {
	f := hardening.Inspect(n.o.Config)
	f.Node, f.Alarms = n.identity.Name, n.alarms.Active()
	f.SelfSigned = slices.ContainsFunc(n.certs.Sources(), func(s *certs.Source) bool {
		leaf := s.Certificate().Leaf
		return bytes.Equal(leaf.RawIssuer, leaf.RawSubject)
	})
	return json.Marshal(f)
}

// askAboutHardening returns the facts of each node that answers, including witnesses.
func (n *Node) askAboutHardening(ctx context.Context) map[string]hardening.Facts {
	all := map[string]hardening.Facts{}
	askAll(ctx, n, askHardening, hardeningTime, nil, func(f hardening.Facts) { all[f.Node] = f })
	return all
}

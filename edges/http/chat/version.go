package chat

import (
	"encoding/json"
	nethttp "net/http"
	"slices"

	"muster/fsm/cluster"
)

// serveVersion tells an open page which files a reload would get. While the nodes run different releases, that depends
// on the node, so the page waits. A node that is down counts, because it may return with its release.
func (c *Chat) serveVersion(w nethttp.ResponseWriter, _ *nethttp.Request) {
	upgrading := slices.ContainsFunc(cluster.Nodes(c.o.State), func(n cluster.Node) bool {
		return !n.Witness && n.Software != c.o.Release
	})

	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(map[string]any{"files": Root + version() + "/", "upgrading": upgrading}) // the page asks again
}

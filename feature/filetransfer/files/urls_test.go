package files

import (
	"testing"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/log"
)

func TestBaseURL(t *testing.T) {
	for name, c := range map[string]struct {
		created              log.ClusterVersion
		https, address, want string
	}{
		"new cluster":      {7, "im1.example.com:8443", "", "https://im1.example.com:8443"},
		"default port":     {7, "im1.example.com:443", "", "https://im1.example.com"},
		"upgraded cluster": {6, "im1.example.com:8443", "", "https://im1.example.com:8443"},
		"no host name":     {7, "[2001:db8::1]:8443", "", "https://example.com:8443"},
		"configured":       {7, "im1.example.com:8443", "https://files.example.com", "https://files.example.com"},
		"no listener":      {7, "", "", ""},
	} {
		r := fsmtest.New(t, config.Module(), cluster.Module())
		r.Must(cluster.InitEntry(cluster.Init{ID: "c-1", Name: "test", Version: c.created, Node: cluster.Member{
			Name: "im1", ClusterAddr: "im1.example.com:7400", Addrs: map[string]string{"https": c.https}, NewestVersion: c.created}}))
		r.Must(config.SetEntry("files.address", c.address, 0))
		if got, err := baseURL(r.M, 1, "example.com"); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s: %q, %v; want %q", name, got, err, c.want)
		}
	}
}

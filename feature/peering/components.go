package peering

import (
	"strings"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/jid"
)

// componentsSince is the cluster version from which all nodes describe the components, so that the description is stable.
const componentsSince = 6

// componentDomains returns the domains of this cluster's external components.
func componentDomains(r fsm.Reader) (all []string) {
	if !cluster.AtLeast(r, componentsSince) {
		return nil
	}
	listed, _, _ := config.Effective(r, "components.domains", 0)
	for entry := range strings.FieldsSeq(listed) {
		name, _, _ := strings.Cut(entry, "#")
		if j, err := jid.New("", name, ""); err == nil {
			all = append(all, j.Domain)
		}
	}
	return all
}

// ComponentHosts returns the IDs of the peers that list an external component, from memory. The slice must not be modified.
func (f *Feature) ComponentHosts(domain string) []string { return f.view.Load().components[domain] }

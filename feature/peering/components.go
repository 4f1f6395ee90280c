package peering

import (
	"strings"

	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/jid"
)

// componentDomains returns the domains of this cluster's external components.
func componentDomains(r fsm.Reader) (all []string) {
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

package relay

import (
	"context"
	"slices"

	"muster/monitor/health"
)

// OMEMO 2 encrypts a room's JID with each message (XEP-0384, SCE profile), so all occupants must use the same one.
// A mesh-wide MUC domain has the form of an alias and is never mapped. Peers of any release route it like an alias.

// isMeshDomain reports whether a domain is configured as mesh-wide, and peers can reach it by that name.
func (f *Feature) isMeshDomain(domain string) bool {
	plain := f.unalias(domain)
	return plain != "" && !f.isService(plain) && slices.Contains(f.rooms.MeshDomains(), domain)
}

var ruleMeshDomain = health.Declare(health.Condition{Name: "peer-rooms", Group: health.Peers, Severity: health.Warning,
	Passed: "Rooms at %s have the same JID on all peer clusters", Title: "Rooms at %s have a different JID on peer clusters",
	Effect: "OMEMO 2 clients reject room messages from users of another cluster.",
	Remedy: "Set rooms.mesh_name to rooms-NAME, where NAME is this cluster's peer name. The part before -NAME must not be the subdomain of another service."})

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	domains := f.rooms.MeshDomains()
	if len(domains) == 0 || len(f.mesh.Peers()) == 0 {
		return nil
	}
	return []health.Check{{Name: ruleMeshDomain.Name, Run: func(context.Context) ([]health.Result, error) {
		return []health.Result{ruleMeshDomain.Result(f.isMeshDomain(domains[0]), domains[0])}, nil // all have the same subdomain
	}}}
}

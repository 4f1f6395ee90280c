//go:build sim

package simulation

import (
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"muster/log"
)

// minKinds is how many entry kinds the simulation writes at least, whatever the exceptions.
const minKinds = 120

const needsPostgreSQL = "it needs PostgreSQL, which cannot run in virtual time"

// unwrittenKinds gives the reason for each entry kind that random scripts do not write, or too rarely to rely on.
var unwrittenKinds = map[string]string{
	"cluster.version":         "clusters are created at the newest version; the crash tests raise those of earlier releases",
	"node.update":             "a machine keeps its IP address and its listeners",
	"sync.dnd":                "it needs a client of a CUCM user, and only local users log in",
	"directory.losses":        "it needs an LDAP server, and the simulated network has none",
	"usergroup.source":        "only a failing synchronization writes it, and the model has no LDAP server",
	"user.directory":          "it needs an LDAP server, and the simulated network has none",
	"file.forget":             "files.log retains transfers for 30 days, which only a clock that is far ahead exceeds",
	"acknowledgement.delete":  "an hourly job writes it, and a run is shorter",
	"file.judge":              "the content scanner's client does not dial through package sockets",
	"file.copied":             "it needs an SFTP server, and the simulated network has none",
	"restore.deleted":         "it needs an S3 bucket, and the simulated network has none",
	"sso.login":               "it needs an identity provider, and the simulated network has none",
	"sso.bind":                "it needs an identity provider, and the simulated network has none",
	"user.revoke":             "only a restore writes it, before the node starts",
	"sso.end":                 "it needs a session from sso.login",
	"pws.expire":              "endpoints and subscriptions last at least an hour, which is longer than a run",
	"compliance.journal":      "it needs an SMTP server, and the simulated network has none",
	"peer.remove":             "the model assumes that the clusters stay paired",
	"scheme.skip":             "it needs a JID that is taken between the start of a scheme change and its rename",
	"sipfederation.put":       "it needs a dialog with a SIP server, and the nodes have no SIP listener",
	"sipfederation.delete":    "it needs a dialog from sipfederation.put",
	"compliance.cursor":       needsPostgreSQL,
	"compliance.drop":         needsPostgreSQL,
	"compliance.adopt-hold":   needsPostgreSQL,
	"compliance.adopt-record": needsPostgreSQL,
	"message.move":            needsPostgreSQL,
}

// TestEntryKinds makes new features join the simulation: steps that the generator can draw must write every entry kind.
func TestEntryKinds(t *testing.T) {
	paths, _ := filepath.Glob("testdata/kinds/*.sim")
	written := map[string]int{}
	for _, path := range paths {
		s := load(t, path)
		o := play(t, s)
		t.Logf("%s: %d entry kinds, %.1f s of CPU", path, len(o.Kinds), o.cpu.Seconds())
		if len(o.Violations) > 0 {
			fail(t, "kinds-"+nameOf(path), s, o)
			return
		}
		played := o.Played.Steps
		for _, step := range s.Steps {
			if !drawable(step) {
				t.Errorf("%s: the generator cannot draw %q", path, step)
			}
			if len(played) > 0 && slices.Equal(played[0], step) {
				played = played[1:]
			} else {
				t.Errorf("%s: %q did not apply; trace in %s", path, step, save(t, "kinds-"+nameOf(path)+".trace", o.trace))
			}
		}
		maps.Copy(written, o.Kinds)
	}
	checkKinds(t, written)
	for _, name := range slices.Sorted(maps.Keys(unwrittenKinds)) {
		if !slices.ContainsFunc(log.Kinds(), func(k log.KindInfo) bool { return k.Name == name }) {
			t.Errorf("%s is not an entry kind: delete it from unwrittenKinds", name)
		} else if written[name] > 0 {
			t.Errorf("%s was written: delete it from unwrittenKinds", name)
		}
	}
}

// drawable reports whether the generator can draw a step's verb and arguments.
func drawable(step Step) bool {
	v := verbNamed(step[0])
	for i, arg := range v.args {
		if !slices.Contains(arg.values, step[i+1]) {
			return false
		}
	}
	return v.weight > 0
}

// checkKinds fails unless each entry kind was written or is an exception.
func checkKinds(t *testing.T, written map[string]int) {
	t.Helper()
	for _, k := range log.Kinds() {
		if written[k.Name] == 0 && unwrittenKinds[k.Name] == "" {
			t.Errorf("no step wrote the entry kind %s: add a verb and use it in testdata/kinds, or give the reason in unwrittenKinds", k.Name)
		}
	}
	if len(written) < minKinds {
		t.Errorf("%d entry kinds were written, expected at least %d", len(written), minKinds)
	}
}

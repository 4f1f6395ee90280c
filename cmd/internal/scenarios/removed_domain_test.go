package scenarios_test

import (
	"testing"
	"time"

	"muster/fsm/config"
	"muster/fsm/user"
)

// TestOfflineMessagesOutliveTheDomain: a deleted user's offline messages neither expire nor go to the domain's next server.
func TestOfflineMessagesOutliveTheDomain(t *testing.T) {
	for _, end := range []string{"restored", "purged"} {
		for _, policy := range []string{"off", "partners"} {
			t.Run(end+"/"+policy, func(t *testing.T) {
				withPartner(t, func(w *world, p *partner) { testRemovedDomain(t, w, p, policy, end == "purged") })
			})
		}
	}
}

func testRemovedDomain(t *testing.T, w *world, p *partner, policy string, purge bool) {
	const dora = "dora@sold.example"
	w.must(config.AddDomainEntry("sold.example"))
	w.must(user.CreateEntry(user.User{Name: dora, IM: true, Presence: true}))
	w.settle()
	alice := w.login("alice/desk")
	alice.send("<message to='" + dora + "' type='chat'><body>internal</body></message>")

	w.must(user.DeleteEntry(w.machine, dora))
	w.must(config.RemoveDomainEntry("sold.example"))
	w.must(config.SetEntry("federation.partners", "sold.example", 0))
	w.must(config.SetEntry("federation.policy", policy, 0))
	w.must(config.SetEntry("federation.patience", "1m", 0))
	for range 2 { // under the JID, then under the alias
		time.Sleep(3 * time.Minute)
		w.finishRenames()
	}
	wantSaid(t, p)

	if policy == "partners" {
		alice.send("<message to='" + dora + "' type='chat'><body>external</body></message>")
		wantSaid(t, p, "message alice external")
	}

	alias := user.DeletedWith(w.machine, dora)[0].Alias
	if purge {
		w.must(user.PurgeEntry(alias))
	} else {
		w.must(user.RestoreEntry(alias, "dora@"+domain))
	}
	for range 2 {
		time.Sleep(3 * time.Minute)
		w.finishRenames()
	}
	wantSaid(t, p)

	if !purge {
		restored := w.login("dora/desk")
		restored.send("<presence/>")
		wantReceived(t, restored, "internal")
	}
}

package jabber

import (
	"testing"

	blocking "muster/feature/contacts/blocking/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

func watcherItem(text string, deny bool) blocking.Item {
	return blocking.Item{Type: blocking.ByJID, Value: text, JID: jid.MustParse(text), Deny: deny, Traffic: blocking.PresenceOut}
}

func TestPoliteBlockingCoversAllResources(t *testing.T) {
	for _, c := range []struct{ allowed, denied, first string }{
		{"bob@x/phone", "bob@x", "bob@x"},
		{"x/phone", "bob@x", "bob@x"},
		{"bob@x", "x", "bob@x"},
	} {
		items, err := withWatcher([]blocking.Item{watcherItem(c.allowed, false)}, watcherItem(c.denied, true))
		if err != nil || items[0].Value != c.first {
			t.Errorf("%v: %v, %v", c, items, err)
		}
	}
}

func TestListEditKeepsConcurrentBlock(t *testing.T) {
	lea := jid.MustParse("lea@x.test")
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(blocking.DeleteUser), blocking.Module())
	node := cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: node}))
	r.Must(config.AddDomainEntry(lea.Domain), user.CreateEntry(user.User{Name: lea.String()}))

	edit := func(read *blocking.Privacy) error {
		l := defaultList(read)
		item := blocking.Item{Order: uint32(100 + len(l.Items)), Deny: true, Traffic: blocking.PresenceOut}
		return r.Apply(blocking.EditDefaultEntry(lea, read, l.Name, append(l.Items[:len(l.Items):len(l.Items)], item)))[0].Err
	}

	// The user has no list at first, then only a blocklist, then a stored list.
	for n, blocked := range []string{"a@y", "b@y", "c@y"} {
		read := blocking.PrivacyOf(r.M, lea)
		r.Must(blocking.AddEntry(lea, []jid.JID{jid.MustParse(blocked)}))
		if err := edit(read); !fault.Is(err, fault.Stale) {
			t.Fatalf("an edit from before blocking %s: %v", blocked, err)
		}
		if n == 0 {
			continue
		}

		if err := edit(blocking.PrivacyOf(r.M, lea)); err != nil || len(blocking.List(r.M, lea)) != n+1 {
			t.Fatalf("the retry: %v, with the blocklist %v", err, blocking.List(r.M, lea))
		}
	}
}

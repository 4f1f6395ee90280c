package state

import (
	"fmt"
	"strings"
	"testing"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// TestSubscriptionSizeLimit: the limit is exact, because nodes of every release must refuse the same entries.
func TestSubscriptionSizeLimit(t *testing.T) {
	hash := HashPassword("secret")
	app := &Session{Application: "crm", Id: []byte("application1")}
	alice := &Session{Application: "crm", User: "alice@example.com", Id: []byte("user-session")}
	var contacts []string
	for i := range 516 {
		contacts = append(contacts, fmt.Sprintf("%01000d@example.com", i))
	}
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(), Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}),
		config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: alice.User, IM: true, Presence: true}),
		CreateApplicationEntry("crm", "", hash), LoginEntry(app, hash, false), LoginEntry(alice, app.Id, false),
		EndpointEntry(&EndpointChange{Session: app, Url: "https://crm.example.com", Seconds: 3600}))
	r.Must(SubscriptionEntry(&SubscriptionChange{Session: alice, Endpoint: 1, Seconds: 3600, Add: contacts}))
	row := GetSubscription(r.M, KeyOf("crm", alice.User, 1))
	row.Identities = nil
	growTo := func(size int) *log.Entry {
		const framing = 3 // bytes of the field's tag and length
		local := strings.Repeat("x", size-len(fsm.Encode(row))-framing-len("@example.com"))
		return SubscriptionEntry(&SubscriptionChange{Session: alice, Id: 1, Add: []string{local + "@example.com"}})
	}
	r.Refused(growTo(maxSubscriptionSize+1), fault.TooLarge)
	r.Must(growTo(maxSubscriptionSize))
}

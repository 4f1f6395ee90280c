// Package turn advertises STUN and TURN servers to clients and issues time-limited TURN credentials (XEP-0215). The servers
// are external ones and those that edges/turn runs on the nodes.
//
// Invariants: the secret shared with the TURN servers is encrypted before it is written to the log; responses contain
// only per-user credentials derived from it.
//
// Scenario tests are in feature/telephony/turn/testdata.
package turn

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/fsm/config"
	"muster/internal/jid"
	"muster/internal/model/turnnode"
	"muster/internal/operation"
	"muster/internal/security/fips"
	"muster/router"
	"muster/router/secret"
	"muster/router/stanza"
)

var (
	servers = config.String("calls.servers", "", checkServers, config.Cluster,
		"External STUN and TURN servers advertised to clients, such as stun:HOST[:PORT], turn:HOST[:PORT] or turns:HOST[:PORT], with ?transport=tcp if not UDP. For TURN, set the shared secret with muster secret set turn. Empty: none.").List(config.Spaces)
	lasting = config.Duration("calls.credentials", 12*time.Hour, time.Minute, 30*24*time.Hour, config.Cluster,
		"Lifetime of the TURN credentials issued to clients. Those for the built-in server last at most one hour.")
)

// SecretName is where the sealed secret stands among the cluster's secrets.
const SecretName = "calls.turn"

// Feature answers which servers there are.
type Feature struct {
	r     *router.Router
	vault router.Secrets

	builtIn turnnode.Cluster // nil without the edge
	key     []byte           // for credentials of the built-in servers
}

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.vault = reg.Env().Secrets
	f.r = reg.Router()
	reg.HandleIQ(router.Domain, stanza.NSExtDisco, "services", f.services)
	reg.HandleIQ(router.Domain, stanza.NSExtDisco, "credentials", f.credentials)
	reg.AdvertiseWhile(f.on, router.Domain, stanza.NSExtDisco)
	return nil
}

// on reports whether there are servers to advertise.
func (f *Feature) on() bool { return f.r.Live().String(servers) != "" || len(f.listening()) > 0 }

// offer is a server with a user's credentials for it.
type offer struct {
	server
	credentials
}

// externalOffers returns the servers of calls.servers. They have no credentials while the shared secret is missing.
func (f *Feature) externalOffers(who jid.JID) (all []offer) {
	live := f.r.Live()
	list, _ := parseServers(live.String(servers)) // it was checked when it was set
	c := credentials{expires: time.Now().Add(live.Duration(lasting)).UTC().Truncate(time.Second)}
	if secret := f.secret(); secret != "" {
		c.username, c.password = credentialsFor(who, secret, c.expires)
	}
	for _, s := range list {
		all = append(all, offer{s, c})
	}
	return all
}

func (f *Feature) secret() string {
	secret, err := f.vault.Open(SecretName)
	if err != nil {
		f.r.Logger().Error("turn_secret_unreadable", "error", err)
	}
	return secret
}

// turnEscapes percent-encodes the backslash of an escaped localpart (XEP-0106): coturn rejects user names that contain one.
var turnEscapes = strings.NewReplacer(`\`, "%5C", "%", "%25")

// credentialsFor makes what TURN servers take that know the secret (coturn: use-auth-secret). The time in the name is when they end.
func credentialsFor(who jid.JID, secret string, until time.Time) (name, password string) {
	name = strconv.FormatInt(until.Unix(), 10) + ":" + turnEscapes.Replace(who.Bare().String())
	fips.ExternalTURN.Do(func() {
		mac := hmac.New(sha1.New, []byte(secret))
		mac.Write([]byte(name))
		password = base64.StdEncoding.EncodeToString(mac.Sum(nil))
	})
	return name, password
}

func (f *Feature) services(c *router.Ctx, iq *stanza.Packet) {
	payload, _ := iq.Payload()
	f.answer(c, iq, "services", func(s server) bool { typ := iq.Element(payload).Attr("type"); return typ == "" || typ == s.kind })
}

// credentials answers for one server that the client knows already (XEP-0215 section 3.3).
func (f *Feature) credentials(c *router.Ctx, iq *stanza.Packet) {
	payload, _ := iq.Payload()
	el := iq.Element(payload).Find(stanza.NSExtDisco, "service")
	if el == nil || el.Attr("host") == "" || el.Attr("type") == "" {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.BadRequest, "specify the host and type of the service (STUN or TURN) to get its credentials")))
		return
	}
	f.answer(c, iq, "credentials", func(s server) bool {
		return s.relays() && s.host == el.Attr("host") && s.kind == el.Attr("type") && (el.Attr("port") == "" || el.Attr("port") == s.port)
	})
}

func (f *Feature) answer(c *router.Ctx, iq *stanza.Packet, local string, wanted func(server) bool) {
	switch {
	case !c.Own(), !f.on():
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
		return
	case iq.Type != stanza.TypeGet:
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.BadRequest, "a STUN/TURN discovery request (XEP-0215) must be an IQ of type get")))
		return
	}
	all := append(f.externalOffers(c.User()), f.builtInOffers(c.User(), local == "credentials")...)
	all = slices.DeleteFunc(all, func(o offer) bool { return !wanted(o.server) || o.relays() && o.password == "" })
	if local == "credentials" && len(all) == 0 {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ItemNotFound, "there is no such service: no configured STUN or TURN server matches the request")))
		return
	}
	b := stanza.NewBuilder("").Open(local, stanza.NSExtDisco)
	for _, s := range all {
		b.Open("service", "", "host", s.host, "port", s.port, "transport", s.transport, "type", s.kind)
		if s.relays() {
			b.Attr("username", s.username).Attr("password", s.password).Attr("expires", s.expires.Format(time.RFC3339)).Attr("restricted", "true")
		}
		b.Close()
	}
	c.Reply(iq.Result(b.Bytes()))
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return append(secret.Operations[Done](sharedSecret, f.secretOwner),
		operation.New("turn.status", operation.Reader, "Show the state and load of the built-in STUN and TURN server on each node.", f.status),
	)
}

// Done says what was done.
type Done struct {
	operation.Sentence
}

var sharedSecret = secret.Declare(secret.Declaration{
	Secrets: []secret.Secret{{Key: "turn", Name: SecretName, About: "secret shared with external TURN servers (static-auth-secret in coturn)"}},
	Field:   "secret", FieldLabel: "TURN shared secret", FieldHelp: "Shared secret.",
	Set: secret.Action{Operation: "calls.secret", Help: "Set the secret that is shared with the TURN servers (static-auth-secret in coturn).",
		Done: textCallsSecretSet.Text()},
})

func (f *Feature) secretOwner(string) secret.Owner { return secret.Owner{Router: f.r} }

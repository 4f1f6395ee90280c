package meeting

import (
	"encoding/base64"
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"muster/internal/jid"
)

// The expected claims follow Galène's token/jwt.go and Jitsi's token/util.lib.lua. Another library verifies the signature.
func TestTokens(t *testing.T) {
	raw := strings.Repeat("k", galeneKeySize)
	secrets := map[string]string{galene: base64.RawURLEncoding.EncodeToString([]byte(raw)), jitsi: raw}
	const times, ann = `"exp":1600,"iat":940,"iss":"muster",`, `"context":{"user":{"id":"o\\27hara@example.com","name":"Ann"}},`
	for _, c := range []struct{ service, link, prefix, claims string }{
		{galene, "https://meet.test:8443/group/chat/x", "https://meet.test:8443/group/chat/x/?token=",
			`{"aud":"https://meet.test:8443/group/chat/x/",` + times + `"permissions":["present","message"],"sub":"o%27hara@example.com"}`},
		{jitsi, "https://meet.test/Abc?lang=de#config.a=1", "https://meet.test/Abc?lang=de&jwt=", `{"aud":"jitsi",` + ann + times + `"room":"abc","sub":"*"}`},
		{jitsi, "https://meet.test/Sales/%2A", "https://meet.test/Sales/%2A?jwt=", `{"aud":"jitsi",` + ann + times + `"room":"%2a","sub":"sales"}`},
	} {
		meeting, _ := url.Parse(c.link)
		key, err := signingKey(c.service, secrets[c.service])
		if err != nil {
			t.Fatal(err)
		}
		personal, err := withToken(c.service, key, *meeting, jid.MustParse(`o\27hara@example.com`), "Ann", time.Unix(1000, 0), time.Unix(1600, 0))
		rest, ok := strings.CutPrefix(personal, c.prefix)
		token, fragment, _ := strings.Cut(rest, "#")
		if err != nil || !ok || fragment != meeting.Fragment {
			t.Fatalf("%s: got %s, %v", c.link, personal, err)
		}
		signed, err := jose.ParseSignedCompact(token, []jose.SignatureAlgorithm{jose.HS256})
		if err != nil {
			t.Fatal(err)
		}
		if claims, err := signed.Verify([]byte(raw)); err != nil || !json.Valid(claims) || string(claims) != c.claims {
			t.Errorf("%s: got %s, %v; want %s", c.link, claims, err, c.claims)
		}
	}
	for service, secret := range map[string]string{jitsi: "", galene: raw} {
		if _, err := signingKey(service, secret); err == nil {
			t.Errorf("%s accepts the secret %q", service, secret)
		}
	}
}

func TestHasMeetingID(t *testing.T) {
	for template, want := range map[string]bool{"https://a.test/{id}": true, "{server}/group/chat/{user}-{id}/?x=/y": true,
		"https://a.test/{user}": false, "https://a.test/{id}/lobby": false, "https://a.test/room?id={id}": false} {
		if hasMeetingID(template) != want {
			t.Errorf("%s: want %v", template, want)
		}
	}
}

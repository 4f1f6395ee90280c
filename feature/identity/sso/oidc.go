package sso

import (
	"cmp"
	"context"
	"crypto"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"muster/auth"
	"muster/auth/sasl"
	"muster/fsm/user"
	"muster/internal/fault"
)

// maxToken bounds a bearer token, in bytes: about 200 groups as distinguished names.
const maxToken = 32 << 10

// entraBackdating is how long before the time of issue Microsoft Entra ID dates iat and nbf.
const entraBackdating = 5 * time.Minute

const textNoUserClaim = "sso.oidc_user_claim is empty, so every token is refused: set it to a claim that users cannot change"

const discoveryPath = "/.well-known/openid-configuration"

// algorithms are all asymmetric, so a public key cannot be used as an HMAC secret.
var algorithms = []string{oidc.RS256, oidc.RS384, oidc.RS512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.ES256, oidc.ES384, oidc.ES512, oidc.EdDSA}

func discoveryURL(issuer string) string { return strings.TrimSuffix(issuer, "/") + discoveryPath }

// Offered implements auth.Bearers.
func (f *Feature) Offered() bool { return f.router.Live().String(setIssuer) != "" || f.Enabled() }

// Discovery implements auth.Bearers.
func (f *Feature) Discovery() sasl.Discovery {
	live := f.router.Live()
	if live.String(setIssuer) == "" {
		return sasl.Discovery{}
	}
	return sasl.Discovery{Scope: live.String(setScope), Configuration: discoveryURL(live.String(setIssuer))}
}

// Recognizes implements auth.Bearers.
func (f *Feature) Recognizes(token string) bool {
	if strings.HasPrefix(token, chatTokenPrefix) || len(token) > maxToken {
		return true
	}

	_, claims, _ := peekToken(token)
	issuer, _ := claims["iss"].(string)
	return strings.Contains(issuer, "://") // OpenID Connect requires a URL
}

// VerifyToken implements auth.Bearers.
func (f *Feature) VerifyToken(ctx context.Context, token string, wait func()) (who auth.Identity, err error) {
	if wait != nil {
		wait()
	}
	if strings.HasPrefix(token, chatTokenPrefix) {
		return f.ChatIdentity(token)
	}
	refuse := func(text string) (auth.Identity, error) {
		return who, fault.New(fault.Unauthorized, "sso.token", who.User.String(), text)
	}
	live := f.router.Live()
	claim := live.String(setUserClaim)
	if len(token) > maxToken {
		return refuse(fmt.Sprintf("the token is larger than %d KiB: have the provider send fewer groups", maxToken>>10))
	}
	keyID, claims, ok := peekToken(token)
	if !ok {
		return refuse("the token is not a signed JWT")
	}
	name, _ := claims[claim].(string)
	who.User, _ = f.mapUser(claim, name, false) // for the record of a refusal
	issued, err := f.verifyJWT(ctx, token, keyID, claims)
	switch { // from here on, claims are those of the verified payload
	case err != nil:
		return who, err
	case claim == "":
		return refuse(textNoUserClaim)
	case name == "":
		return refuse("the token has no claim " + claim + ": check sso.oidc_user_claim")
	case claim == "email" && (claims["email_verified"] == false || claims["email_verified"] == "false"):
		return refuse("the token's email address is not verified")
	}
	if wait != nil && (!f.router.IsUser(who.User) || user.HasRemote(f.router.State())) {
		wait()
	}
	if who.User, err = f.mapUser(claim, name, true); fault.Is(err, fault.Unavailable) {
		return who, err
	} else if err != nil {
		return refuse(fault.Public(err))
	}
	u, err := f.activeUser(who.User, issued)
	if err == nil {
		err = f.bind(ctx, u, tokenSubject(claims, name))
	}
	if err != nil {
		return who, err
	}
	f.tokens.Add(1)
	who.Until = time.Now().Add(live.Duration(setLifetime))
	return who, nil
}

// verifyJWT checks a token's issuer, audience, signature and validity period, and returns when it was issued.
func (f *Feature) verifyJWT(ctx context.Context, token, keyID string, claims map[string]any) (issued time.Time, err error) {
	refuse := func(format string, args ...any) (time.Time, error) {
		return issued, fault.New(fault.Unauthorized, "sso.token", "", fmt.Sprintf(format, args...))
	}
	live := f.router.Live()
	issuer := live.String(setIssuer)
	if issuer == "" {
		return refuse("OpenID Connect is not configured: sso.oidc_issuer is empty")
	}
	iss, _ := claims["iss"].(string)
	var keys []crypto.PublicKey
	known, err := f.keys.issues(ctx, issuer, iss)
	if known {
		keys, err = f.keys.find(ctx, issuer, keyID)
	}
	switch audiences := audiencesOf(claims); {
	case err != nil:
		return issued, &fault.Error{Code: fault.Unavailable, Op: "sso.token", Subject: issuer, Err: err, Text: "the OpenID Connect provider's signing keys are unavailable: try again later"}
	case !known:
		return refuse("the token has the wrong issuer %.90q: check sso.oidc_issuer", iss)
	case !slices.ContainsFunc(strings.Fields(live.String(setAudience)), func(a string) bool { return slices.Contains(audiences, a) }):
		// Before the signature, which only Microsoft can verify in a token for Microsoft Graph.
		return refuse("the token has the wrong audience %.80q: check sso.oidc_audience", strings.Join(audiences, " "))
	case claims["events"] != nil || claims["iat"] == nil || claims["exp"] == nil:
		return refuse("the token is not an access token or ID token with iat and exp claims")
	case len(keys) == 0:
		return refuse("the provider does not publish the token's signing key %.60q", keyID)
	}
	verified, err := oidc.NewVerifier(iss, &oidc.StaticKeySet{PublicKeys: keys}, &oidc.Config{SkipClientIDCheck: true, SkipExpiryCheck: true, SupportedSigningAlgs: algorithms}).Verify(ctx, token)
	var period struct {
		NotBefore json.Number `json:"nbf"`
	}
	switch {
	case err != nil || verified.Claims(&period) != nil:
		return refuse("the token's signature is invalid, or its algorithm or claims are unsupported")
	case time.Now().After(verified.Expiry):
		return issued, fault.New(fault.Gone, "sso.token", "", "the token has expired")
	}
	issued = verified.IssuedAt.Truncate(time.Second)
	notBefore, _ := period.NotBefore.Float64() // absent: 0
	err = cmp.Or(f.checkPeriod("token", issued, time.Time{}), f.checkPeriod("token", time.Unix(int64(notBefore), 0), time.Time{}))
	if fromEntra(claims) {
		issued = issued.Add(entraBackdating)
	}
	return issued, err
}

// fromEntra recognizes a token of Microsoft Entra ID by its tenant ID and version, since its issuer differs between clouds.
func fromEntra(claims map[string]any) bool {
	return claims["tid"] != nil && (claims["ver"] == "1.0" || claims["ver"] == "2.0")
}

// audiencesOf returns the aud claim, which is a string or a list of strings.
func audiencesOf(claims map[string]any) (all []string) {
	list, _ := claims["aud"].([]any)
	for _, value := range append(list, claims["aud"]) {
		if text, ok := value.(string); ok {
			all = append(all, text)
		}
	}
	return all
}

// peekToken decodes a compact JWS without verifying it.
func peekToken(token string) (keyID string, claims map[string]any, ok bool) {
	decode := func(part string, into any) bool {
		text, err := base64.RawURLEncoding.DecodeString(part)
		return err == nil && json.Unmarshal(text, into) == nil
	}
	var header struct {
		KeyID string `json:"kid"`
	}
	parts := strings.Split(token, ".")
	ok = len(parts) == 3 && parts[2] != "" && decode(parts[0], &header) && decode(parts[1], &claims)
	return header.KeyID, claims, ok
}

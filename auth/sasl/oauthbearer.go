package sasl

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"unicode/utf8"

	"muster/internal/fault"
)

// OAuthBearer is the mechanism of RFC 7628.
const OAuthBearer = "OAUTHBEARER"

// BearerCheck verifies a bearer token and records a failure. An empty token asks only for the discovery data.
// Faults: NotSupported if no provider is configured, Unauthorized for an invalid token, Gone for an expired
// or revoked one, Forbidden for an account that may not log in, others if the token cannot be verified now.
type BearerCheck func(ctx context.Context, authzid, token string, p Peer) (Account, Discovery, error)

// Discovery tells a client where to get a token (RFC 7628 section 3.2.2).
type Discovery struct {
	Scope         string `json:"scope,omitempty"`
	Configuration string `json:"openid-configuration,omitempty"`
}

var bearerSteps = []handler{(*Exchange).checkBearer, (*Exchange).bearerRefused}

var bearerConditions = map[fault.Code]Condition{fault.Unauthorized: NotAuthorized, fault.Gone: CredentialsExpired, fault.Forbidden: AccountDisabled}

func (e *Exchange) checkBearer(ctx context.Context, msg []byte) Step {
	if e.a.o.Bearer == nil {
		return failure(InvalidMechanism, "this mechanism is not offered")
	}
	authzid, token, ok := parseBearer(string(msg))
	if !ok {
		return failure(MalformedRequest, "malformed OAUTHBEARER message (RFC 7628)")
	}
	account, discovery, err := e.a.o.Bearer(ctx, authzid, token, e.peer)
	if fault.Is(err, fault.NotSupported) {
		return failure(InvalidMechanism, "this mechanism is not offered")
	}
	if to, ok := errors.AsType[*Redirect](err); ok {
		return Step{Failure: TemporaryAuthFailure, Text: to.Error(), Redirect: to, Recorded: true}
	}
	if err != nil {
		condition, final := bearerConditions[fault.CodeOf(err)]
		if !final { // an error challenge would make the client discard a token that may be valid
			return Step{Failure: TemporaryAuthFailure, Text: fault.Public(err), Recorded: true}
		}
		e.refusal = Step{Failure: condition, Text: fault.Public(err), Recorded: true}
		challenge, _ := json.Marshal(struct { // strings always can be
			Status string `json:"status"`
			Discovery
		}{"invalid_token", discovery})
		return Step{Data: challenge}
	}
	e.name = account.User.String()
	if authzid != "" {
		if !e.isOwnName(authzid, account.User) {
			return failure(InvalidAuthzid, "the authorization identity must be your own JID")
		}
	}
	e.step = len(e.mechanism.steps)
	return Step{Done: true, Account: account}
}

// bearerRefused takes the client's dummy response to the error challenge (RFC 7628 section 3.2.3).
func (e *Exchange) bearerRefused(context.Context, []byte) Step { return e.refusal }

// parseBearer reads the client's initial response (RFC 7628 section 3.1). Keys other than auth are ignored.
func parseBearer(msg string) (authzid, token string, ok bool) {
	header, pairs, _ := strings.Cut(msg, "\x01")
	pairs, closed := strings.CutSuffix(pairs, "\x01\x01")
	gs2 := strings.Split(header, ",")
	if !closed || !utf8.ValidString(msg) || len(gs2) != 3 || gs2[0] != "n" && gs2[0] != "y" || gs2[2] != "" {
		return "", "", false
	}
	authzid, named := strings.CutPrefix(gs2[1], "a=")
	if !named && authzid != "" {
		return "", "", false
	}
	found := false
	for pair := range strings.SplitSeq(pairs, "\x01") {
		key, value, isPair := strings.Cut(pair, "=")
		if !isPair || key == "auth" && found {
			return "", "", false
		}
		if key != "auth" {
			continue
		}
		scheme, credentials, _ := strings.Cut(value, " ")
		if value != "" && !strings.EqualFold(scheme, "Bearer") {
			return "", "", false
		}
		token, found = strings.TrimSpace(credentials), true
	}
	return strings.NewReplacer("=2C", ",", "=3D", "=").Replace(authzid), token, found
}

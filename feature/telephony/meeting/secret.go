package meeting

import (
	"context"

	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/monitor/health"
)

const secretName = "calls.meeting"

var (
	textSecretSet = phrase.New("calls.meeting-secret-set", "The secret is set. It signs meeting tokens while calls.meeting_token is galene or jitsi.")

	ruleSecret = health.Declare(health.Rule{Name: "meeting-secret", Group: health.Integrations, Severity: health.Warning,
		Passed: "Meeting tokens can be signed", Failed: "Meeting tokens cannot be signed", Problem: "Users cannot start or join meetings."})
)

// key returns the type of the meeting service and the key for its tokens.
func (f *Feature) key() (service string, key []byte, err error) {
	if len(f.sealKey) == 0 {
		return "", nil, fault.New(fault.Unavailable, "meeting.join", "", "this node has no cluster key; use another node")
	}
	if !hasMeetingID(f.r.Live().String(urlTemplate)) {
		return "", nil, fault.New(fault.BadRequest, "meeting.join", "", "meeting tokens require {id} in the last path segment of calls.meeting_url; otherwise a token would also admit to other conversations' meetings")
	}
	service = f.r.Live().String(tokenService)
	secret, err := f.secrets.Open(secretName)
	if err == nil {
		key, err = signingKey(service, secret)
	}
	return service, key, err
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.Change("calls.meeting-secret", operation.Administrator, "Set the secret that signs meeting tokens: app_secret in Jitsi, or k of the HS256 key in Galène.", f.setSecret),
	}
}

// TokenSecret is the input of calls.meeting-secret.
type TokenSecret struct {
	Secret string `json:"secret" secret:"" required:"" help:"Secret that is shared with the meeting service."`
}

// SecretSet is the result of calls.meeting-secret.
type SecretSet struct {
	Text string `json:"text"`
}

func (f *Feature) setSecret(ctx context.Context, in *TokenSecret) (*SecretSet, error) {
	return &SecretSet{textSecretSet.Text()}, f.r.StoreSecret(ctx, secretName, in.Secret)
}

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	return []health.Check{{Name: "meetings", Run: func(context.Context) ([]health.Result, error) {
		if !f.IssuesTokens() {
			return nil, nil
		}
		if _, _, err := f.key(); err != nil {
			return []health.Result{ruleSecret.Result(false).Because(fault.Public(err))}, nil
		}
		return []health.Result{ruleSecret.Result(true)}, nil
	}}}
}

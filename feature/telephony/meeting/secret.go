package meeting

import (
	"context"

	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/monitor/health"
	"muster/router/secret"
)

const secretName = "calls.meeting"

var (
	textSecretSet = phrase.New("calls.meeting-secret-set", "The secret is set. It signs meeting tokens while calls.meeting_token is galene or jitsi.")

	ruleSecret = health.Declare(health.Condition{Name: "meeting-secret", Group: health.Integrations, Severity: health.Warning,
		Passed: "Meeting tokens can be signed", Title: "Meeting tokens cannot be signed", Effect: "Users cannot start or join meetings."})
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
	return secret.Operations[SecretSet](tokenSecret, f.secretOwner)
}

// SecretSet is the result of calls.meeting-secret.
type SecretSet struct {
	operation.Sentence
}

var tokenSecret = secret.Declare(secret.Declaration{
	Secrets: []secret.Secret{{Key: "meeting", Name: secretName, About: "secret that signs meeting tokens (app_secret in Jitsi, k of the HS256 key in Galène)"}},
	Field:   "secret", FieldLabel: "Meeting token secret", FieldHelp: "Secret that is shared with the meeting service.",
	Set: secret.Action{Operation: "calls.meeting-secret", Help: "Set the secret that signs meeting tokens: app_secret in Jitsi, or k of the HS256 key in Galène.",
		Done: textSecretSet.Text()},
})

func (f *Feature) secretOwner(string) secret.Owner { return secret.Owner{Router: f.r} }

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

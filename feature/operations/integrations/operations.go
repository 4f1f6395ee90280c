package integrations

import (
	"context"
	"strings"

	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/rpc"
	"muster/router/secret"
)

// askResume takes a system's name. The response is empty if the node has no such system.
const askResume rpc.Node[string, string] = "integration.resume"

var (
	textResumed      = phrase.New("integration.resumed", "Resumed %s. If it rejects the credentials again, it is suspended again.")
	textNotSuspended = phrase.New("integration.not-suspended", "%s is not suspended.")
	textPasswordSet  = phrase.New("integration.proxy-password-set", "The proxy password is set. It is used with outbound.proxy_user.")
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return append(secret.Operations[Done](proxyPassword, f.secretOwner),
		operation.New("integration.status", operation.HelpDesk, "Show the state, last success and last error of each outside system's servers, on every node.", f.status),
		operation.New("integration.resume", operation.Administrator, "Retry credentials that an outside system rejected, after you have fixed the account there.", f.resume, operation.Changes),
	)
}

// Done is the result of a change.
type Done struct {
	operation.Sentence
}

// Resumption names the system to resume.
type Resumption struct {
	System string `json:"system" label:"System" arg:"" help:"Name of the system, as in muster status integration."`
}

// resume asks every node, because a suspension that could not be replicated exists only on the node that saw the rejection.
func (f *Feature) resume(ctx context.Context, in *Resumption) (*Done, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	known, resumed := false, false
	for _, answer := range f.router.CallNodes(ctx, askResume, strings.ToLower(in.System)) { // order: any
		known, resumed = known || answer != "", resumed || answer == "resumed"
	}
	switch {
	case resumed:
		return &Done{operation.Sentence{Text: textResumed.Text(in.System)}}, nil
	case known:
		return &Done{operation.Sentence{Text: textNotSuspended.Text(in.System)}}, nil
	}
	return nil, fault.New(fault.NotFound, "integration.resume", in.System, "there is no such system: list them with muster status integration")
}

func (f *Feature) answerResume(name string) string {
	switch system := f.hub.Lookup(name); {
	case system == nil:
		return ""
	case system.Resume():
		return "resumed"
	}
	return "not suspended"
}

var proxyPassword = secret.Declare(secret.Declaration{
	Secrets: []secret.Secret{{Key: "proxy", Name: secretProxy, About: "password for the outbound HTTP proxy"}},
	Field:   "password", FieldLabel: "Password", FieldHelp: "Password of outbound.proxy_user.",
	Set: secret.Action{Operation: "integration.proxy-password", Help: "Set the password for the outbound HTTP proxy.",
		Done: textPasswordSet.Text()},
})

func (f *Feature) secretOwner(string) secret.Owner { return secret.Owner{Router: f.router} }

package integrations

import (
	"context"
	"strings"

	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
)

const askResume = "integration.resume"

var (
	textResumed      = phrase.New("integration.resumed", "Resumed %s. If it rejects the credentials again, it is suspended again.")
	textNotSuspended = phrase.New("integration.not-suspended", "%s is not suspended.")
	textPasswordSet  = phrase.New("integration.proxy-password-set", "The proxy password is set. It is used with outbound.proxy_user.")
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("integration.status", operation.HelpDesk, "Show the state, last success and last error of each outside system's servers, on every node.", f.status),
		operation.Change("integration.resume", operation.Administrator, "Retry credentials that an outside system rejected, after you have fixed the account there.", f.resume),
		operation.Change("integration.proxy-password", operation.Administrator, "Set the password for the outbound HTTP proxy.", f.setPassword),
	}
}

// Done is the result of a change.
type Done struct {
	Text string `json:"text"`
}

// Resumption names the system to resume.
type Resumption struct {
	System string `json:"system" arg:"" help:"Name of the system, as in muster status integration."`
}

// resume asks every node, because a suspension that could not be replicated exists only on the node that saw the rejection.
func (f *Feature) resume(ctx context.Context, in *Resumption) (*Done, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	known, resumed := false, false
	for _, answer := range f.router.CallNodes(ctx, askResume, []byte(strings.ToLower(in.System))) { // order: any
		known, resumed = known || len(answer) > 0, resumed || string(answer) == "resumed"
	}
	switch {
	case resumed:
		return &Done{textResumed.Text(in.System)}, nil
	case known:
		return &Done{textNotSuspended.Text(in.System)}, nil
	}
	return nil, fault.New(fault.NotFound, "integration.resume", in.System, "there is no such system: list them with muster status integration")
}

func (f *Feature) answerResume(name []byte) []byte {
	switch system := f.hub.Lookup(string(name)); {
	case system == nil:
		return nil
	case system.Resume():
		return []byte("resumed")
	}
	return []byte("not suspended")
}

// Secret is a new proxy password.
type Secret struct {
	Password string `json:"password" secret:"" required:"" help:"Password of outbound.proxy_user."`
}

func (f *Feature) setPassword(ctx context.Context, in *Secret) (*Done, error) {
	if err := f.router.StoreSecret(ctx, secretProxy, in.Password); err != nil {
		return nil, err
	}
	return &Done{textPasswordSet.Text()}, nil
}

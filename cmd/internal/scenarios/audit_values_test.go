package scenarios_test

import (
	"context"
	"log/slog"
	"reflect"
	"strings"
	"testing"

	"muster/cmd/internal/modules"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

// TestAuditHasNoPersonalValues covers the operations that write their own audit subject, and those of later releases.
func TestAuditHasNoPersonalValues(t *testing.T) {
	const marker = "Marker Weber"
	var hidden []string
	for _, o := range append(modules.DeclaredOperations(), adminapi.OpUserChange.Operation) {
		in := reflect.New(o.Input()).Interface()
		o.EachPersonal(in, func(name string, field reflect.Value) {
			for _, value := range []any{marker, new(marker), []string{marker}} {
				if reflect.TypeOf(value) == field.Type() && o.Audited() {
					field.Set(reflect.ValueOf(value))
					hidden = append(hidden, o.Name+":"+name)
				}
			}
		})
		if subject := o.Subject(in); strings.Contains(subject, marker) {
			t.Errorf("%s audits %q: leave the value out, or tag its field as audited", o.Name, subject)
		}
	}

	t.Log(hidden)
	for _, field := range []string{"user.change:DisplayName", "user.change:Email", "user.details:Mobile", "phone.line:Number", "calendar.person:Mailbox", "presence.override:Note"} {
		if !strings.Contains(strings.Join(hidden, " "), field) {
			t.Errorf("%s is not personal", field)
		}
	}
}

func TestAuditedErrorQuotesNoPersonalValue(t *testing.T) {
	type input struct {
		User  string `json:"user" label:"User" arg:"" account:"any" also:"new" help:"JID."`
		Email string `json:"email" label:"Email" help:"Email address."`
	}
	o := operation.New("user.probe", operation.Reader, "Probe.", func(_ context.Context, in *input) (*operation.Sentence, error) {
		return nil, fault.New(fault.Conflict, "user.probe", "", strings.ToLower(in.Email)+" is taken")
	}, operation.Sensitive)

	var audited string
	x := operation.Executor{Logger: slog.New(slog.DiscardHandler), Domains: func() []string { return []string{domain} },
		IsUser: func(jid.JID) bool { return true }, IsLocal: func(jid.JID) bool { return true },
		Record: func(_ context.Context, _, subject string, outcome error) error {
			audited = subject + ": " + fault.Public(outcome)
			return nil
		}}
	_, err := x.Do(operation.As(t.Context(), operation.Caller{Role: operation.Administrator}), o, &input{at("ann"), "Ann@mail.test"})
	if want := at("ann") + " email=…: … is taken"; audited != want || fault.Public(err) != "ann@mail.test is taken" {
		t.Errorf("audited %q, want %q; the caller got %v", audited, want, err)
	}
}

package operation

import (
	"context"
	"errors"
	"reflect"

	"muster/internal/fault"
)

// Destroys marks an operation whose purpose is a deletion that cannot be undone. The sentence says what is lost. A user
// is asked first; a script has asked for the deletion by the operation's name.
func Destroys(loss string) Trait { return func(o *Operation) { o.Loss = loss } }

// MayDestroy marks an operation that can delete something as a side effect, which every caller must confirm.
// Its implementation needs Assess.
func MayDestroy(loss string) Trait { return func(o *Operation) { o.Loss, o.SideEffect = loss, true } }

// Assess gives an operation with one of these traits a function that says what one call deletes; "" for nothing.
// It receives the declared sentence, and the input with its names resolved.
func Assess[In any](o Operation, assess func(ctx context.Context, in *In, loss string) string) Operation {
	if o.Loss == "" || o.in != reflect.TypeFor[In]() {
		panic("operation: bad assessment of " + o.Name)
	}

	loss := o.Loss
	o.assess = func(ctx context.Context, in any) string { return assess(ctx, in.(*In), loss) }
	return o
}

// AlwaysDestroys reports whether every call deletes what Loss says, so that a form can ask before it is sent.
func (o Operation) AlwaysDestroys() bool { return o.Loss != "" && o.assess == nil }

// Consent is what a caller has said about deletions that cannot be undone.
type Consent int

// The kinds of Consent.
const (
	Unstated  Consent = iota // as in a script: side effects are refused
	AskFirst                 // the caller can ask a user: every such deletion is refused
	Confirmed                // none is refused
)

type consentKey struct{}

// WithConsent returns a context whose operations have a consent.
func WithConsent(ctx context.Context, c Consent) context.Context {
	return context.WithValue(ctx, consentKey{}, c)
}

// ConsentOf returns the consent of a context.
func ConsentOf(ctx context.Context) Consent {
	c, _ := ctx.Value(consentKey{}).(Consent)
	return c
}

// unconfirmed is the cause of a refusal that Confirmed overcomes.
type unconfirmed struct{ loss string }

func (unconfirmed) Error() string { return "the deletion is not confirmed" }

// LossOf returns what a request would have deleted, if it was refused only for lack of a confirmation; otherwise "".
func LossOf(err error) string {
	u, _ := errors.AsType[unconfirmed](err)
	return u.loss
}

func (o Operation) checkConsent(ctx context.Context, in any) error {
	consent := ConsentOf(ctx)
	needed := consent == AskFirst || consent == Unstated && o.SideEffect
	if o.Loss == "" || !needed {
		return nil
	}

	loss := o.Loss
	if o.assess != nil {
		loss = o.assess(ctx, in)
	}
	if loss == "" {
		return nil
	}

	if err := o.check(in); err != nil { // nobody is asked about a request that would be refused
		return err
	}
	return &fault.Error{Code: fault.NotAcceptable, Op: o.Name, Text: textUnconfirmed.Text(loss), Err: unconfirmed{loss}}
}

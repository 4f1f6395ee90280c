package console

import (
	"maps"
	nethttp "net/http"
	"net/url"
	"slices"

	"muster/internal/fault"
	"muster/internal/operation"
)

// Every operation that would delete something permanently is refused until its form's URL confirms that.

// lossParameter is the query parameter that confirms.
const lossParameter = "confirm-loss"

// takeConsent gives the request's operations the consent that its URL states.
func (q *request) takeConsent() {
	q.setConsent(operation.AskFirst)
	if q.Method == nethttp.MethodPost && q.URL.Query().Has(lossParameter) {
		q.setConsent(operation.Confirmed)
	}
}

func (q *request) setConsent(c operation.Consent) {
	q.Request = q.WithContext(operation.WithConsent(q.Context(), c))
}

// Action returns the page's URL for a form, which confirms a permanent deletion or does not.
func (v *view) Action(confirms bool) string {
	target := *v.q.URL
	query := target.Query()
	query.Del(lossParameter)
	if confirms {
		query.Set(lossParameter, "1")
	}

	target.RawQuery = query.Encode()
	return target.RequestURI()
}

type lossPage struct {
	Loss string
	Form url.Values
	Back string
}

// secretFields are the names of the fields whose values no page may contain.
var secretFields = []string{"password", "passphrase", "secret"}

// askAboutLoss shows a page that posts the form again with the confirmation. It returns the error if that is about
// something else.
func (q *request) askAboutLoss(err error) error {
	loss := operation.LossOf(err)
	if loss == "" {
		return err
	}

	_ = q.ParseForm() // a handler that needs the form has checked it
	if slices.ContainsFunc(secretFields, func(name string) bool { return q.PostForm.Get(name) != "" }) {
		return fault.New(fault.NotAcceptable, "console.confirm", "", q.texts.say("loss.separately", q.texts.explain(loss)))
	}

	page := lossPage{Loss: loss, Form: maps.Clone(q.PostForm), Back: pageOfForm(q.URL)}
	delete(page.Form, formIDField)
	q.show(nethttp.StatusUnprocessableEntity, "loss", page)
	return nil
}

// Object says what the operation that needs a confirmation is about.
func (v *view) Object() string { return v.q.object }

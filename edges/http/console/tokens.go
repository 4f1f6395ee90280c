package console

import "time"

type tokensPage struct {
	Tokens []struct {
		Name, Role, Owner string
		Created, Expires  time.Time
	}
	New struct{ Name, Token string } `json:"-"` // shown once
}

func showTokens(q *request) error { return q.showTokens(tokensPage{}) }

func (q *request) showTokens(page tokensPage) error {
	if err := q.call("token.list", nil, &page); err != nil {
		return err
	}
	return q.page("tokens", page)
}

func createToken(q *request) error {
	o, err := q.operation("token.create")
	if err != nil {
		return err
	}
	if err := q.ParseForm(); err != nil {
		return err
	}
	in, err := o.Fill(q.PostForm)
	var page tokensPage
	if err == nil {
		err = q.c.o.Executor.Call(q.Context(), o.Name, in, &page.New)
	}
	if err != nil {
		return q.again(showTokens, err)
	}
	clear(q.PostForm) // the form is empty again
	return q.showTokens(page)
}

func revokeToken(q *request) error {
	if err := q.call("token.revoke", map[string]any{"name": q.PostFormValue("token")}, nil); err != nil {
		return q.again(showTokens, err)
	}
	return q.done(Root+"tokens", "tokens.revoked", q.PostFormValue("token"))
}

// Roles are those that a token can have, the least privileged first.
func (tokensPage) Roles() []string {
	return []string{"reader", "auditor", "compliance", "help-desk", "administrator"}
}

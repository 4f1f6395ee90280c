package console

import (
	"muster/internal/admin/rolesapi"
)

type tokensPage struct {
	rolesapi.TokenList
	New rolesapi.MadeToken // shown once
}

func showTokens(q *request) error { return q.showTokens(tokensPage{}) }

func (q *request) showTokens(page tokensPage) (err error) {
	if page.TokenList, err = query(q, rolesapi.OpTokenList); err != nil {
		return err
	}
	return q.page("tokens", page)
}

func createToken(q *request) error {
	made, err := submit(q, rolesapi.OpTokenCreate)
	if err != nil {
		return q.again(showTokens, err)
	}
	clear(q.PostForm) // the form is empty again
	return q.showTokens(tokensPage{New: made})
}

func revokeToken(q *request) error {
	if _, err := execute(q, rolesapi.OpTokenRevoke, rolesapi.TokenName{Name: q.PostFormValue("token")}); err != nil {
		return q.again(showTokens, err)
	}
	return q.done(Root+"tokens", "tokens.revoked", q.PostFormValue("token"))
}

// Roles are those that a token can have, the least privileged first.
func (tokensPage) Roles() []string {
	return []string{"reader", "auditor", "compliance", "help-desk", "administrator"}
}

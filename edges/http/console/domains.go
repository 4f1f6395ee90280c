package console

import (
	"strings"

	"muster/edges/http/adminapi"
	"muster/fsm/config"
	"muster/fsm/user"
)

type domainView struct {
	Name  string
	Users int
}

func showDomains(q *request) error {
	var all []domainView
	for _, d := range config.Domains(q.c.o.State) {
		all = append(all, domainView{d, user.CountIn(q.c.o.State, d)})
	}
	return q.page("domains", all)
}

func addDomain(q *request) error {
	name := strings.TrimSpace(q.PostFormValue("name"))
	_, err := execute(q, adminapi.OpDomainAdd, adminapi.ByDomain{Name: name})
	if err != nil {
		return q.again(showDomains, err)
	}
	return q.done(Root+"domains", "domains.added", name)
}

func removeDomain(q *request) error {
	name := q.PostFormValue("domain")
	_, err := execute(q, adminapi.OpDomainRemove, adminapi.ByDomain{Name: name})
	if err != nil {
		return q.again(showDomains, err)
	}
	return q.done(Root+"domains", "domains.removed", name)
}

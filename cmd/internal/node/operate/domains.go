package operate

import (
	"context"

	"muster/edges/http/adminapi"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

// Operations on IM domains.
var (
	DomainList = declare("domain.list", "GET /domains", operation.Reader, "List the IM domains.",
		plain((*Operator).domains))
	DomainAdd = declare("domain.add", "PUT /domains/{name}", operation.Administrator, "Add an IM domain.",
		(*Operator).addDomain, commits, command(Command{
			Parameters: []Parameter{{Name: "domain", Help: "Domain name."}},
			Done:       "%[1]s was added; the server certificate must cover it",
		}))
	DomainRemove = declare("domain.remove", "DELETE /domains/{name}", operation.Administrator, "Remove an IM domain that has no users.",
		(*Operator).removeDomain, commits, command(Command{
			Parameters: []Parameter{{Name: "domain", Help: "Domain name."}},
			Done:       "%[1]s was removed",
		}))
)

func (o *Operator) domains(ctx context.Context) ([]string, error) {
	o.current(ctx)
	return config.Domains(o.p.State), nil
}

func (o *Operator) addDomain(ctx context.Context, in *adminapi.ByName) (adminapi.Done, error) {
	j, err := jid.Parse(in.Name)
	if err != nil || !j.IsDomain() {
		return adminapi.Done{}, fault.New(fault.BadRequest, "admin.domain", in.Name, in.Name+" is not a valid domain name")
	}
	return o.change(ctx, config.AddDomainEntry(j.Domain))
}

func (o *Operator) removeDomain(ctx context.Context, in *adminapi.ByName) (adminapi.Done, error) {
	return o.change(ctx, config.RemoveDomainEntry(in.Name))
}

package operate

import (
	"context"

	"muster/edges/http/adminapi"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
)

func (o *Operator) domains(ctx context.Context) ([]string, error) {
	o.current(ctx)
	return config.Domains(o.p.State), nil
}

func (o *Operator) addDomain(ctx context.Context, in *adminapi.ByDomain) (adminapi.Done, error) {
	j, err := jid.Parse(in.Name)
	if err != nil || !j.IsDomain() {
		return adminapi.Done{}, fault.New(fault.BadRequest, "admin.domain", in.Name, in.Name+" is not a valid domain name")
	}
	return o.change(ctx, config.AddDomainEntry(j.Domain))
}

func (o *Operator) removeDomain(ctx context.Context, in *adminapi.ByDomain) (adminapi.Done, error) {
	return o.change(ctx, config.RemoveDomainEntry(in.Name))
}

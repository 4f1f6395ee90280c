package configfile

import (
	"context"
	"errors"
	"slices"

	"muster/edges/http/adminapi"
	"muster/fsm/config"
	"muster/internal/jid"
)

var domains = section[string]{
	name:      "domains",
	namesOnly: true,
	read: func(_ context.Context, s *session) (map[string]string, error) {
		items := map[string]string{}
		for _, name := range config.Domains(s.State) {
			items[name] = ""
		}
		return items, nil
	},
	canonical: func(s *session, name, _ *string) error {
		j, err := jid.Parse(*name)
		if err != nil || !j.IsDomain() {
			return errors.New("is not a valid domain name")
		}
		*name = j.Domain
		if !slices.Contains(s.domains, j.Domain) {
			s.domains = append(s.domains, j.Domain)
		}
		return nil
	},
	differ: transition[string],
	put: func(ctx context.Context, s *session, name, _, _ string) error {
		_, err := adminapi.OpDomainAdd.Do(ctx, s.Executor, adminapi.ByDomain{Name: name})
		return err
	},
	remove: func(ctx context.Context, s *session, name, _ string) error {
		_, err := adminapi.OpDomainRemove.Do(ctx, s.Executor, adminapi.ByDomain{Name: name})
		return err
	},
}

package configfile

import (
	"context"
	"errors"
	"slices"
	"strings"

	"muster/edges/http/adminapi"
	"muster/internal/admin/rolesapi"
	"muster/internal/jid"
	"muster/internal/operation"
)

const administrator = string(operation.Administrator)

var roleNames = []string{administrator, "help-desk", "compliance", "auditor", "reader"}

var roles = section[string]{
	name: "roles",
	read: func(ctx context.Context, s *session) (map[string]string, error) {
		var list rolesapi.List
		err := s.Executor.Call(ctx, "role.list", struct{}{}, &list)
		items := map[string]string{}
		for _, r := range list.Roles {
			items[r.User] = canonicalRole(r.Role)
		}
		return items, err
	},
	canonical: func(s *session, user, role *string) error {
		*role = canonicalRole(*role)
		if !slices.Contains(roleNames, *role) {
			return errors.New("the role must be one of " + strings.Join(roleNames, ", "))
		}
		return s.canonicalUser(user)
	},
	differ:   transition[string],
	grantees: func(user, _, _ string) []string { return []string{user} },
	put:      setRole,
	remove: func(ctx context.Context, s *session, user, old string) error {
		return setRole(ctx, s, user, old, "none")
	},
}

func canonicalRole(role string) string {
	return strings.Join(strings.Fields(strings.ToLower(role)), "-")
}

// canonicalUser rewrites a user to a bare JID. As in the CLI, the domain may be omitted if there is only one.
func (s *session) canonicalUser(user *string) error {
	name := strings.TrimSpace(*user)
	if name != "" && !strings.Contains(name, "@") {
		if len(s.domains) != 1 {
			return errors.New("there are several IM domains, so write " + name + "@DOMAIN")
		}
		name += "@" + s.domains[0]
	}
	j, err := jid.Parse(name)
	if err != nil || j.Local == "" {
		return errors.New(*user + " is not a user's JID, such as alice@example.com")
	}
	*user = j.Bare().String()
	return nil
}

func setRole(ctx context.Context, s *session, user, old, role string) error {
	if admin := role == administrator; admin || old == administrator {
		if _, err := adminapi.OpUserChange.Do(ctx, s.Executor, adminapi.ChangeUser{User: user, Body: adminapi.UserChange{Admin: &admin}}); err != nil || admin {
			return err
		}
	}
	_, err := rolesapi.OpRoleSet.Do(ctx, s.Executor, rolesapi.Given{User: user, Role: role})
	return err
}

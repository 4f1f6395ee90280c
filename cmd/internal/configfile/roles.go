package configfile

import (
	"context"
	"errors"
	"slices"
	"strings"

	"muster/edges/http"
	"muster/edges/http/adminapi"
	rolefeature "muster/feature/identity/roles"
	"muster/internal/jid"
	"muster/internal/operation"
)

const administrator = string(operation.Administrator)

var roleNames = []string{administrator, "help-desk", "compliance", "auditor", "reader"}

var roles = section[string]{
	name: "roles",
	read: func(ctx context.Context, s *session) (map[string]string, error) {
		var list rolefeature.List
		err := s.Executor.Call(ctx, "role.list", struct{}{}, &list)
		items := map[string]string{}
		for _, r := range list.Roles {
			items[r.User] = strings.ReplaceAll(r.Role, " ", "-")
		}
		return items, err
	},
	canonical: func(_ *session, user, role *string) error {
		if !slices.Contains(roleNames, *role) {
			return errors.New("the role must be one of " + strings.Join(roleNames, ", "))
		}
		return canonicalUser(user)
	},
	differ:   transition[string],
	grantees: func(user, _, _ string) []string { return []string{user} },
	put:      setRole,
	remove: func(ctx context.Context, s *session, user, old string) error {
		return setRole(ctx, s, user, old, "none")
	},
}

func canonicalUser(user *string) error {
	j, err := jid.Parse(strings.TrimSpace(*user))
	if err != nil || j.Local == "" {
		return errors.New(*user + " is not a user's JID, such as alice@example.com")
	}
	*user = j.Bare().String()
	return nil
}

func setRole(ctx context.Context, s *session, user, old, role string) error {
	if admin := role == administrator; admin || old == administrator {
		if _, err := http.UserChange.Do(ctx, s.Executor, adminapi.ChangeUser{User: user, Body: adminapi.UserChange{Admin: &admin}}); err != nil || admin {
			return err
		}
	}
	return s.Executor.Call(ctx, "role.set", rolefeature.Given{User: user, Role: role}, nil)
}

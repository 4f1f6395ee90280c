package adminapi

import (
	"fmt"
	"strings"

	"muster/internal/fault"
	"muster/internal/operation"
)

// Outcomes is the result of a batch.
type Outcomes []Outcome

// AuditOutcome implements operation.Batch. A batch is refused if all its items are.
func (all Outcomes) AuditOutcome() (detail string, err error) {
	var refused []string
	for _, o := range all {
		if o.Code != "" {
			refused = append(refused, o.Subject)
		}
	}
	switch len(refused) {
	case 0:
		return "", nil
	case len(all):
		return "", fault.New(operation.FaultCode(all[0].Code), "admin.batch", all[0].Subject, all[0].Text)
	}
	return fmt.Sprintf(" (%d refused: %s)", len(refused), strings.Join(refused, ", ")), nil
}

// labeled returns " label value", or nothing for an empty value.
func labeled(label, value string) string {
	if value == "" {
		return ""
	}
	return " " + label + " " + value
}

func several[T any](list []T, name func(T) string) string {
	names := make([]string, len(list))
	for i, one := range list {
		names[i] = name(one)
	}
	return strings.Join(names, ", ")
}

// changes names what is changed of a user, with the value where it is a right.
func changes(c *UserChange) string {
	var parts []string
	im, presence := c.IM, c.Presence
	if im != nil && presence != nil && *im == *presence {
		parts = append(parts, map[bool]string{true: "enabled", false: "disabled"}[*im])
		im, presence = nil, nil
	}

	for _, right := range []struct {
		name string
		to   *bool
	}{{"IM", im}, {"presence", presence}, {"administrator", c.Admin}} {
		if right.to != nil {
			parts = append(parts, map[bool]string{true: "+", false: "-"}[*right.to]+right.name)
		}
	}
	if c.DisplayName != nil {
		parts = append(parts, "name=…")
	}
	if c.Email != nil {
		parts = append(parts, "e-mail=…")
	}
	if c.Password != nil {
		parts = append(parts, "new password")
	}
	if c.Directory {
		parts = append(parts, "LDAP password")
	}
	return strings.Join(parts, ", ")
}

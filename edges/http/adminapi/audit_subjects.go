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
	refused := 0
	for _, o := range all {
		if o.Code != "" {
			refused++
		}
	}
	switch refused {
	case 0:
		return "", nil
	case len(all):
		return "", fault.New(operation.FaultCode(all[0].Code), "admin.batch", all[0].Subject, all[0].Text)
	}
	return fmt.Sprintf(" (%d refused)", refused), nil
}

// labeled returns " label value", or nothing for an empty value.
func labeled(label, value string) string {
	if value == "" {
		return ""
	}
	return " " + label + " " + value
}

// named is how many of a batch's subjects are named.
const named = 3

func several[T any](list []T, name func(T) string) string {
	var names []string
	for _, one := range list[:min(named, len(list))] {
		names = append(names, name(one))
	}
	text := strings.Join(names, ", ")
	if more := len(list) - named; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// changes names what is changed of a user, with the value where it is a right.
func changes(c *UserChange) string {
	var parts []string
	for _, right := range []struct {
		name string
		to   *bool
	}{{"IM", c.IM}, {"presence", c.Presence}, {"administrator", c.Admin}} {
		if right.to != nil {
			parts = append(parts, map[bool]string{true: "+", false: "-"}[*right.to]+right.name)
		}
	}
	if c.DisplayName != nil {
		parts = append(parts, "name "+*c.DisplayName)
	}
	if c.Email != nil {
		parts = append(parts, "e-mail "+*c.Email)
	}
	if c.Password != nil {
		parts = append(parts, "new password")
	}
	if c.Directory {
		parts = append(parts, "LDAP password")
	}
	return strings.Join(parts, ", ")
}

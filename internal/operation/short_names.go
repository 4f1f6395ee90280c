package operation

import (
	"reflect"
	"slices"
	"strings"

	"muster/internal/fault"
)

// completeNames adds the domain to the short names of rooms, and of users in fields that can also name a domain.
func (x *Executor) completeNames(o Operation, in any) error {
	for _, f := range o.targets {
		v := reflect.ValueOf(in).Elem().FieldByIndex(f.index)
		name := strings.TrimSpace(v.String())
		if v.Kind() != reflect.String || name == "" || strings.Contains(name, "@") {
			continue
		}

		switch {
		case f.kind == targetRoom && x.RoomDomains != nil:
			v.SetString(CompleteUser(name, x.RoomDomains()))
		case f.kind == targetOrDomain && x.isUserName(name):
			full := CompleteUser(name, x.Domains())
			if full == name {
				return fault.New(fault.BadRequest, o.Name, name, name+" is the name of a user: enter the user's full JID, or "+name+". with the dot for a domain")
			}
			v.SetString(full)
		}
	}
	return nil
}

// isUserName reports whether an IM domain has a user of that name. The name of an IM domain is never one.
func (x *Executor) isUserName(name string) bool {
	if x.Domains == nil || x.IsUser == nil || strings.HasSuffix(name, ".") || slices.Contains(x.Domains(), strings.ToLower(name)) {
		return false
	}
	return slices.ContainsFunc(x.Domains(), func(domain string) bool {
		who, ok := canonical(name + "@" + domain)
		return ok && x.IsUser(who)
	})
}

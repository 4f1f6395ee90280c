package console

import "slices"

// The menu lists the integrations that are in use. The page "Add an integration" offers the others.

const addIntegrationPath = "integrations/add"

func integrationEntries() (all []navEntry) {
	for _, in := range integrations {
		all = append(all, navEntry{"integration." + in.name, in.path(), "settings.list", in.forms})
	}
	return append(all, navEntry{"integrations.add", addIntegrationPath, "settings.list", nil})
}

// inMenu reports whether the menu lists an integration.
func (q *request) inMenu(in integration) bool {
	if in.needs != nil {
		return q.anyChanged(in.needs)
	}
	return in.builtIn || q.configured(in)
}

// menu returns the navigation without the integrations that are off, except the one that is open.
func (q *request) menu() []navGroup {
	off := map[string]bool{}
	for _, in := range integrations {
		off[Root+in.path()] = !q.inMenu(in)
	}
	all := q.navigation()
	for i := range all {
		all[i].Links = slices.DeleteFunc(all[i].Links, func(l navLink) bool { return off[l.URL] && !l.Current })
	}
	return all
}

func showAddIntegration(q *request) error {
	var page struct{ Off, InUse []string }
	for _, in := range integrations {
		if q.inMenu(in) {
			page.InUse = append(page.InUse, in.name)
		} else {
			page.Off = append(page.Off, in.name)
		}
	}
	return q.page("addintegration", page)
}

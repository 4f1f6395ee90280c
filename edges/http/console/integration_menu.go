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

// isUnusedIntegration reports whether a path is the page of an integration that is off.
func (q *request) isUnusedIntegration(path string) bool {
	return slices.ContainsFunc(integrations, func(in integration) bool { return in.path() == path && !q.inMenu(in) })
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

package main

import (
	"fmt"
	"net/http"

	"muster/feature/compliance"
)

// retentionInput is the input of an operation that changes a retention rule.
type retentionInput interface{ Proposal() compliance.Proposal }

const yesHelp = "Do not ask before a retention change that deletes existing data. There is no prompt without a terminal."

// confirmSetting is confirmRetention for any setting.
func (a *app) confirmSetting(name, value string, yes bool) error {
	if !compliance.Previews(name) {
		return nil
	}
	return a.confirmRetention(compliance.Proposal{Name: name, Value: value}, yes)
}

// confirmRetention says what a change would delete, and asks at a terminal.
func (a *app) confirmRetention(change compliance.Proposal, yes bool) error {
	var preview compliance.Deletions
	// The change itself reports invalid input, and an older node has no preview.
	if a.node.Call(a.ctx, http.MethodPost, "/operations/retention.preview", change, &preview) != nil || len(preview.Deletions) == 0 {
		return nil
	}
	for _, d := range preview.Deletions {
		fmt.Fprintf(a.errs, "%s Until then, stop it with: muster retention cancel %q\n", oneLine(d.Summary), d.Name)
	}
	if yes {
		return nil
	}
	return a.confirm("Change "+change.Name+"?", change.Name+" was not changed")
}

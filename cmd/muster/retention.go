package main

import (
	"fmt"

	"muster/feature/compliance"
	records "muster/feature/records/state"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
)

// retentionInput is the input of an operation that changes a retention rule.
type retentionInput interface{ Proposal() complianceapi.Proposal }

const yesHelp = "Do not ask before a retention change that deletes existing data. There is no prompt without a terminal."

// confirmSetting is confirmRetention for any setting.
func (a *app) confirmSetting(name, value string, yes bool) error {
	if !compliance.Previews(name) {
		return nil
	}
	return a.confirmRetention(complianceapi.Proposal{Name: name, Value: value}, yes)
}

// confirmRetention says what a change would delete, and asks at a terminal.
func (a *app) confirmRetention(change complianceapi.Proposal, yes bool) error {
	question, err := a.retentionQuestion(change)
	if err != nil || question == "" || yes {
		return err
	}
	return a.confirm(question, change.Name+" was not changed")
}

// retentionQuestion prints the preview of a change and returns what to ask; "" if it deletes nothing, or the node's release has no preview.
func (a *app) retentionQuestion(change complianceapi.Proposal) (string, error) {
	preview, err := a.previewRetention(change)
	switch {
	case fault.Is(err, fault.NotFound) && a.lacksPreview():
		return "", nil
	case fault.Is(err, fault.NotFound), fault.Is(err, fault.BadRequest), fault.Is(err, fault.NotAcceptable):
		return "", err
	case err != nil:
		return "Cannot check whether this change deletes existing data: " + oneLine(fault.Public(err)) + "\nChange " + change.Name + " anyway?", nil
	case len(preview.Deletions) == 0:
		return "", nil
	}
	for _, d := range preview.Deletions {
		fmt.Fprintf(a.errs, "%s Until then, stop it with: muster retention cancel %q\n", oneLine(d.Summary), d.Name)
	}
	return "Change " + change.Name + "?", nil
}

// lacksPreview tells an unknown operation from an unknown group, with a change that every release with a preview knows.
func (a *app) lacksPreview() bool {
	_, err := a.previewRetention(complianceapi.Proposal{Name: records.Grace.Name(), Value: "default"})
	return fault.Is(err, fault.NotFound)
}

func (a *app) previewRetention(change complianceapi.Proposal) (preview complianceapi.Deletions, err error) {
	err = a.operate(a.ctx, "retention.preview", change, &preview)
	return preview, err
}

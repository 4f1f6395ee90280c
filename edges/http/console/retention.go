package console

import (
	"maps"
	"net/url"

	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
)

// A retention change that would delete existing data is saved only after a confirmation.

// deleteField confirms the changes whose fingerprint it holds.
const deleteField = "confirm-deletion"

// deletionWarning says what a posted form would delete.
type deletionWarning struct {
	Deletions []complianceapi.Deletion
	Token     string
	Form      url.Values
	Back      string
}

// warnOfDeletion returns what changes would delete; nil if nothing, or if the form confirms it.
func (q *request) warnOfDeletion(changes ...complianceapi.Proposal) *deletionWarning {
	w := &deletionWarning{}
	for _, c := range changes {
		if found := q.deletionsOf(c); len(found) > 0 {
			w.Deletions, w.Token = append(w.Deletions, found...), fingerprint(w.Token+c.Name+"="+c.Value)
		}
	}
	if w.Token == "" || w.Token == q.PostFormValue(deleteField) {
		return nil
	}
	return w
}

// deletionsOf previews a change. If that fails, the change has to be confirmed as if it deleted data.
func (q *request) deletionsOf(c complianceapi.Proposal) []complianceapi.Deletion {
	found, err := execute(q, complianceapi.OpRetentionPreview, c)
	if err == nil {
		return found.Deletions
	}
	switch fault.CodeOf(err) {
	case fault.NotFound, fault.BadRequest, fault.NotAcceptable, fault.Conflict, fault.Forbidden:
		return nil // it is not about retention, or the change itself is refused for the same reason
	}
	return []complianceapi.Deletion{{Name: c.Name, Summary: q.texts.say("retention.unchecked", c.Name, fault.Public(err))}}
}

func changesOf(settings []settingView) (all []complianceapi.Proposal) {
	for _, v := range settings {
		all = append(all, complianceapi.Proposal{Name: v.Name, Value: v.Edited})
	}
	return all
}

// ruleChange returns the change that a form for compliance.retain asks for.
func (q *request) ruleChange() complianceapi.Proposal {
	return complianceapi.Proposal{Name: q.PostFormValue("scope") + ":" + q.PostFormValue("name"), Value: q.PostFormValue("period")}
}

// confirmDeletion shows a page that posts the form again. The form must have no secrets.
func (q *request) confirmDeletion(w *deletionWarning, back string) error {
	w.Form, w.Back = maps.Clone(q.PostForm), back
	delete(w.Form, deleteField)
	delete(w.Form, formIDField)
	return q.page("deletion", w)
}

// refuseDeletion is for a form with secrets, which is shown again with a checkbox.
func (q *request) refuseDeletion(w *deletionWarning) error {
	q.deletion = w
	return fault.New(fault.NotAcceptable, "settings.set", "", q.texts.say("retention.unconfirmed"))
}

// Deletion returns the warning that the form has to confirm; nil if there is none.
func (v *view) Deletion() *deletionWarning { return v.q.deletion }

func cancelDeletion(q *request) error {
	return complianceChange(q, complianceapi.OpRetentionCancel, complianceapi.Cancellation{Name: q.PostFormValue("limit")}, "/retention", showRetention)
}

package console

import (
	"maps"
	"net/url"

	"muster/internal/fault"
)

// A retention change that would delete existing data is saved only after a confirmation.

// deleteField confirms the changes whose fingerprint it holds.
const deleteField = "confirm-deletion"

// retentionChange is the input of retention.preview.
type retentionChange struct{ name, value string }

type deletionList struct{ Deletions []deletionLine }

type deletionLine struct{ Name, Summary string }

// deletionWarning says what a posted form would delete.
type deletionWarning struct {
	deletionList
	Token string
	Form  url.Values
	Back  string
}

// warnOfDeletion returns what changes would delete; nil if nothing, or if the form confirms it.
func (q *request) warnOfDeletion(changes ...retentionChange) *deletionWarning {
	w := &deletionWarning{}
	for _, c := range changes {
		if found := q.deletionsOf(c); len(found) > 0 {
			w.Deletions, w.Token = append(w.Deletions, found...), fingerprint(w.Token+c.name+"="+c.value)
		}
	}
	if w.Token == "" || w.Token == q.PostFormValue(deleteField) {
		return nil
	}
	return w
}

// deletionsOf previews a change. If that fails, the change has to be confirmed as if it deleted data.
func (q *request) deletionsOf(c retentionChange) []deletionLine {
	var found deletionList
	err := q.call("retention.preview", map[string]any{"name": c.name, "value": c.value}, &found)
	if err == nil {
		return found.Deletions
	}
	switch fault.CodeOf(err) {
	case fault.NotFound, fault.BadRequest, fault.NotAcceptable, fault.Conflict, fault.Forbidden:
		return nil // it is not about retention, or the change itself is refused for the same reason
	}
	return []deletionLine{{c.name, q.texts.say("retention.unchecked", c.name, fault.Public(err))}}
}

func changesOf(settings []settingView) (all []retentionChange) {
	for _, v := range settings {
		all = append(all, retentionChange{v.Name, v.Edited})
	}
	return all
}

// ruleChange returns the change that a form for compliance.retain asks for.
func (q *request) ruleChange() retentionChange {
	return retentionChange{q.PostFormValue("scope") + ":" + q.PostFormValue("name"), q.PostFormValue("period")}
}

// confirmDeletion shows a page that posts the form again. The form must have no secrets.
func (q *request) confirmDeletion(w *deletionWarning, back string) error {
	w.Form, w.Back = maps.Clone(q.PostForm), back
	delete(w.Form, deleteField)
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
	return q.complianceChange("retention.cancel", map[string]any{"name": q.PostFormValue("limit")}, "/retention", showRetention)
}

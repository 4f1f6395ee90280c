package console

import (
	"cmp"
	"slices"
	"strings"

	"muster/internal/fault"
	"muster/internal/operation"
)

// input is a field of an operation's form.
type input struct {
	operation.Field
	Label    string
	Value    string
	Wrong    string // why it was refused
	Fixed    bool   // it names the object whose values the other fields show
	Was      string // in an edit: the fingerprint of Current
	Current  string
	Conflict bool // it was edited here, but the form did not show the current value
}

// Suggests returns the kinds of names that the browser suggests.
func (in input) Suggests() string { return strings.Join(in.Names(), " ") }

// inputs returns the fields of a form with what was typed. object is the value of the first field; "" if none is known.
func (q *request) inputs(o operation.Operation, object string) []input {
	var all []input
	for _, f := range o.Fields() {
		in := input{Field: f, Label: q.texts.inputLabel(o.Name, f), Value: q.typedInto(f.Name)}
		if operation.FieldOf(q.problem) == f.Name {
			in.Wrong = q.texts.forConsole(fault.Public(q.problem))
		}
		if o.IsEdit() && len(all) > 0 {
			in.Was = fingerprint("")
		}
		all = append(all, in)
	}
	if !o.IsEdit() {
		return all
	}

	edits, ok := q.edits(o, cmp.Or(q.PostForm.Get(all[0].Name), object))
	conflicts := slices.ContainsFunc(edits, func(e edit) bool { return e.conflict })
	if !ok || object == "" && !conflicts { // the user can still name another object
		return all
	}

	all[0].Fixed = true
	for i, e := range edits {
		in := &all[i+1]
		in.Value, in.Current, in.Was, in.Conflict = e.value, e.current, fingerprint(e.current), e.conflict
	}
	return all
}

// typedInto returns a field's value in the posted form, or else in the URL.
func (q *request) typedInto(name string) string {
	if q.PostForm.Has(name) {
		return q.PostForm.Get(name)
	}
	return q.URL.Query().Get(name)
}

// edit is a field of an operation that has current values.
type edit struct {
	operation.Field
	value, current string
	conflict       bool
}

// edits compares a posted form with an object's current values. It reports false if there are none to read, as for an
// unknown user, whom the operation itself then refuses.
func (q *request) edits(o operation.Operation, object string) (all []edit, ok bool) {
	if object == "" {
		return nil, false
	}
	current, err := q.c.o.Executor.Current(q.Context(), o, object)
	if err != nil {
		return nil, false
	}

	for _, f := range o.Fields()[1:] {
		e := edit{Field: f, current: current[f.Name]}
		e.value, e.conflict = q.edit(f.Name, e.current)
		all = append(all, e)
	}
	return all, true
}

// postedValues returns the input of an operation as its form or the URL has it.
func (q *request) postedValues(o operation.Operation) map[string][]string {
	values := map[string][]string{}
	for _, f := range o.Fields() {
		text, posted := q.PostForm[f.Name]
		if !posted { // the URL of a submitted form still has the initial values
			text = q.Form[f.Name]
		}
		if len(text) > 0 {
			values[f.Name] = valuesOf(f, text[0])
		}
	}
	return values
}

func valuesOf(f operation.Field, text string) []string {
	if f.Type == "list" {
		return splitList(text)
	}
	return []string{text}
}

// editedValues returns the input that changes only the edited fields of an object; nil if none was edited.
func (q *request) editedValues(o operation.Operation, object string) (map[string][]string, error) {
	first := o.Fields()[0].Name
	edits, ok := q.edits(o, object)
	if !ok {
		values := q.postedValues(o)
		values[first] = []string{object}
		return values, nil
	}

	values, edited := map[string][]string{first: {object}}, false
	for _, e := range edits {
		label := q.texts.inputLabel(o.Name, e.Field)
		if e.conflict && q.PostForm.Get(wasField+e.Name) == fingerprint("") {
			return nil, fault.New(fault.Stale, "console.edit", "", q.texts.say("form.hasvalue", label))
		}
		if e.conflict {
			return nil, q.conflict(label)
		}

		if e.value != e.current {
			edited = true
			values[e.Name] = valuesOf(e.Field, cmp.Or(e.value, e.Tag().Get("clear")))
		} else if !o.Patches || e.Required() {
			values[e.Name] = valuesOf(e.Field, e.current)
		}
	}

	if !edited {
		return nil, nil
	}
	return values, nil
}

// conflict is the error for an edit of a field whose value the form did not show.
func (q *request) conflict(label string) error {
	return fault.New(fault.Stale, "console.edit", "", q.texts.say("settings.conflict", label))
}

// Fingerprint returns what a form sends with a field, so that q.edit knows the value that it showed.
func (v *view) Fingerprint(shown string) string { return fingerprint(shown) }

// Edited returns the content of such a field: what was typed, or else its current value.
func (v *view) Edited(name, current string) string {
	value, _ := v.q.edit(name, current)
	return value
}

// Conflicts reports whether such a field was edited while its value changed elsewhere.
func (v *view) Conflicts(name, current string) bool {
	_, conflict := v.q.edit(name, current)
	return conflict
}

// noteRefusal remembers what the page needs to present an operation's error: the object that would be deleted, and the
// label of the refused field.
func (q *request) noteRefusal(o operation.Operation, in any, err error) {
	if operation.LossOf(err) != "" {
		q.object = o.Subject(in)
	}

	for _, f := range o.Fields() {
		if f.Name == operation.FieldOf(err) {
			q.refusedLabel = q.texts.inputLabel(o.Name, f)
		}
	}
}

// ProblemField is the name of the field that was refused; "" if the problem is not about one.
func (v *view) ProblemField() string { return operation.FieldOf(v.q.problem) }

// refuseField presents an error as the refusal of a field in a form that is written by hand.
func (q *request) refuseField(name, label string, err error) error {
	q.refusedLabel = label
	return operation.AtField(name, err)
}

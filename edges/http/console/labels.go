package console

import (
	"cmp"
	"strings"

	"muster/internal/operation"
	"muster/internal/phrase"
)

// An input field's declaration has its label, and so may a result field's. The other fields of results and the columns of
// reports have theirs in the section "field" of the texts.

// field is the label of a field of an operation or report. path is the field's name, or LIST.NAME for a column.
func (t *texts) field(op, path string) string {
	return cmp.Or(t.fieldLabel(op, path), languages()["en"].fieldLabel(op, path), titleOf(path[strings.LastIndex(path, ".")+1:]))
}

// inputLabel is the label of a field of an operation's input.
func (t *texts) inputLabel(op string, f operation.Field) string {
	return cmp.Or(t.declared[operation.LabelKey(op, f.Name)], f.Label)
}

// fieldLabel returns the label of a result's field in this language; "" if there is none.
func (t *texts) fieldLabel(op, path string) string {
	if key := operation.ResultLabelKey(op, path); phrase.Label(key) != "" {
		return t.label(key)
	}

	group, _, _ := strings.Cut(op, ".")
	name := path[strings.LastIndex(path, ".")+1:]
	return cmp.Or(t.lines["field."+op+"."+path], t.lines["field."+op+"."+name], t.lines["field."+group+"."+name], t.lines["field."+name])
}

// label returns a declared label in this language; "" if there is none.
func (t *texts) label(key string) string {
	if t.code == "en" {
		return phrase.Label(key)
	}
	return t.declared[key]
}

// MissingResultLabels returns the languages that lack a label for a field of an operation's result, or for a column of
// "report.KIND".
func MissingResultLabels(op, path string) []string {
	return languagesWithout(func(t *texts) string { return t.fieldLabel(op, path) })
}

// MissingInputLabels returns the languages that lack a label for a field of an operation's input.
func MissingInputLabels(op, field string) []string {
	return languagesWithout(func(t *texts) string { return t.label(operation.LabelKey(op, field)) })
}

func languagesWithout(text func(*texts) string) (codes []string) {
	for code, t := range languages() {
		if text(t) == "" {
			codes = append(codes, code)
		}
	}
	return codes
}

// Input is the label of a field of an operation's input.
func (v *view) Input(op string, f operation.Field) string { return v.q.texts.inputLabel(op, f) }

// InputOf is Input for a form that is written by hand.
func (v *view) InputOf(op, field string) string {
	key := operation.LabelKey(op, field)
	return cmp.Or(v.q.texts.label(key), phrase.Label(key))
}

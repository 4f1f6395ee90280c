package node_test

import (
	"reflect"
	"strings"
	"testing"

	"muster/cmd/internal/node/operate"
	"muster/edges/http/console"
	"muster/internal/operation"
)

// TestTranslationsOfFields: generated forms, tables and reports show written labels, never JSON names.
func TestTranslationsOfFields(t *testing.T) {
	d := newDesk(t)
	want := func(op, path string) {
		if missing := console.MissingResultLabels(op, path); missing != nil {
			t.Errorf("the result of %s has no label for %s in %v: add it to [field] in the console's texts, or run make reference", op, path, missing)
		}
	}
	var fields func(op, list string, of reflect.Type)
	fields = func(op, list string, of reflect.Type) {
		for _, f := range operation.JSONFields(of) {
			if !f.IsData && list == "" || f.JSON == "" {
				continue
			}
			want(op, list+f.JSON)
			if list == "" && f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct {
				fields(op, f.JSON+".", f.Type.Elem())
			}
		}
	}
	for _, o := range d.executor().Generic() {
		for _, f := range o.Fields() {
			if missing := console.MissingInputLabels(o.Name, f.Name); missing != nil {
				t.Errorf("%s has no translation in %v: add it to the console's declared texts", operation.LabelKey(o.Name, f.Name), missing)
			}
		}
		if group, verb, _ := strings.Cut(o.Name, "."); group != "report" || verb == "list" || verb == "close" { // saved reports have pages of their own
			fields(o.Name, "", o.Output())
		}
	}
	for _, kind := range operate.Kinds {
		r, err := d.world.Operator.Report(t.Context(), kind.Name, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, column := range r.Columns {
			want("report."+kind.Name, column)
		}
	}
}

package node_test

import (
	"reflect"
	"strings"
	"testing"

	"muster/cmd/internal/node/operate"
	"muster/edges/http/console"
)

// TestTranslationsOfFields: generated forms, tables and reports show written labels, never JSON names.
func TestTranslationsOfFields(t *testing.T) {
	d := newDesk(t)
	want := func(operation, path string) {
		if !console.HasLabel(operation, path) {
			t.Errorf("%s: add a label for %s to [field] in the console's en.txt and zh.txt", operation, path)
		}
	}
	var fields func(operation, list string, of reflect.Type)
	fields = func(operation, list string, of reflect.Type) {
		for _, f := range reflect.VisibleFields(of) {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if name == "" || name == "-" {
				continue
			}
			want(operation, list+name)
			if list == "" && f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct {
				fields(operation, name+".", f.Type.Elem())
			}
		}
	}
	for _, o := range d.executor().Generic() {
		if group, verb, _ := strings.Cut(o.Name, "."); group == "report" && verb != "list" && verb != "close" {
			continue // saved reports have pages of their own
		}
		fields(o.Name, "", o.Input())
		fields(o.Name, "", o.Output())
	}
	for _, kind := range operate.Kinds {
		r, err := d.world.Operator.Report(t.Context(), kind.Name)
		if err != nil {
			t.Fatal(err)
		}
		for _, column := range r.Columns {
			want("report."+kind.Name, column)
		}
	}
}

package router

import (
	"reflect"
	"strings"
	"testing"
)

// TestRouterHidesPebble keeps the build fast; presencestore's database type has the reason.
func TestRouterHidesPebble(t *testing.T) {
	seen := map[reflect.Type]bool{}
	var visit func(typ reflect.Type, path string)
	visit = func(typ reflect.Type, path string) {
		if seen[typ] {
			return
		}
		seen[typ] = true

		if strings.HasSuffix(typ.PkgPath(), "/pebble/v2") {
			t.Errorf("%s has the type %v; put it behind an interface", path, typ)
			return
		}
		switch typ.Kind() {
		case reflect.Struct:
			for field := range typ.Fields() {
				visit(field.Type, path+"."+field.Name)
			}
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map, reflect.Chan:
			visit(typ.Elem(), path)
		}
	}
	visit(reflect.TypeFor[Router](), "Router")
}

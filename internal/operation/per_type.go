package operation

import (
	"reflect"
	"slices"
	"sync"
)

// perType caches what describe returns for each type, because parsing struct tags is slow and operations share their
// types. Callers must not modify the elements.
func perType[T any](describe func(reflect.Type) []T) func(reflect.Type) []T {
	var known sync.Map
	return func(t reflect.Type) []T {
		all, ok := known.Load(t)
		if !ok {
			all, _ = known.LoadOrStore(t, slices.Clip(describe(t)))
		}
		return all.([]T)
	}
}

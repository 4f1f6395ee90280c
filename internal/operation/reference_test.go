package operation

import (
	"context"
	"testing"
)

func TestCheckReferences(t *testing.T) {
	defer func(saved []reference) { references = saved }(references)
	x := &Executor{}
	x.Add(New("thing.count", Reader, "Count things.", func(context.Context, *None) (*int, error) { return new(7), nil }, Custom))
	for name, tt := range map[string]struct {
		refer func()
		valid bool
	}{
		"matching":     {func() { Refer[None, int]("thing.count") }, true},
		"unknown name": {func() { Refer[None, int]("thing.list") }, false},
		"other input":  {func() { Refer[Step, int]("thing.count") }, false},
		"other output": {func() { Refer[None, string]("thing.count") }, false},
	} {
		references = nil
		tt.refer()
		if err := x.CheckReferences(); (err == nil) != tt.valid {
			t.Errorf("%s: %v", name, err)
		}
	}
}

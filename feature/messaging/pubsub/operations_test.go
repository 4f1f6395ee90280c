package pubsub_test

import (
	"slices"
	"testing"

	"muster/feature/messaging/pubsub"
)

// TestOperationsHideContents: help desks see that there is something, and never what is in it.
func TestOperationsHideContents(t *testing.T) {
	for _, o := range pubsub.New().Operations() {
		out := o.Output()
		if o.Name != "pubsub.list" {
			continue
		}
		line := out.Field(0).Type.Elem()
		var names []string
		for field := range line.Fields() {
			names = append(names, field.Name)
		}
		if want := []string{"Node", "Readers", "Items", "Bytes", "Changed"}; !slices.Equal(names, want) {
			t.Errorf("%s shows %v, not %v: what people keep is theirs", o.Name, names, want)
		}
	}
}

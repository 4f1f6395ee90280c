package console

import (
	"slices"
	"testing"
)

func TestGroupKeepsItsActiveNode(t *testing.T) {
	for _, stored := range [][]string{{"n2", "n1"}, {"n2"}} {
		if got := inOrderOf(stored, []string{"n1", "n2"}); !slices.Equal(got, []string{"n2", "n1"}) {
			t.Errorf("%v became %v", stored, got)
		}
	}
}

package files

import (
	"fmt"
	"testing"
)

func TestAuthorsTakeTurns(t *testing.T) {
	q := authorQueues{"ann": {1, 2, 3}, "ben": {4}}

	first := q.takeRound()
	q["eve"] = []uint64{5}
	if got := fmt.Sprint(first, q.takeRound(), q.takeRound(), len(q)); got != "[1 4] [2 5] [3] 0" {
		t.Errorf("rounds and remaining authors: %s", got)
	}
}

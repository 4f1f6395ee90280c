package federation

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/edges/sip/agenda"
)

// TestDeletedDialogAwaitsItsLastState: the final NOTIFY needs the deleted row, which the change feed brings later.
// Early wake-ups neither end nor extend the wait.
func TestDeletedDialogAwaitsItsLastState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &fedWatcher{peer: &fedPeer{r: &fedRun{}}}
		for end := time.Now().Add(agenda.LongestBackoff); time.Now().Before(end); time.Sleep(time.Second) {
			if next := w.ended(); !next.Equal(end) {
				t.Fatalf("the next step is at %v, want %v", next, end)
			}
		}
		if !w.ended().IsZero() {
			t.Error("the watcher outlives the wait")
		}
	})
}

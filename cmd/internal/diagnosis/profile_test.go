package diagnosis

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

func TestShortProfileIsReported(t *testing.T) {
	gaps := func(ctx context.Context, requested time.Duration) string {
		var one, all bytes.Buffer
		node, cluster := New(&one), New(&all)
		node.ProfileCPU(ctx, requested)
		err := node.Close()
		cluster.Include("n1/", one.Bytes())
		if err := errors.Join(err, cluster.Close()); err != nil {
			t.Fatal(err)
		}
		return strings.Join(Gaps(all.Bytes()), "\n")
	}
	if got := gaps(t.Context(), time.Millisecond); got != "" {
		t.Errorf("a full profile: %q", got)
	}

	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	if got := gaps(interrupted, time.Minute); !strings.Contains(got, "node n1") || !strings.Contains(got, "instead of 1m0s") {
		t.Errorf("an interrupted profile: %q", got)
	}
}

package node

import "testing"

func TestCacheBudget(t *testing.T) {
	for name, tc := range map[string]struct {
		setting            int64
		users              int
		memoryMiB, wantMiB int64
	}{
		"empty cluster":     {0, 0, 16384, 96},
		"rated size":        {0, 75_000, 16384, 388},
		"limited by memory": {0, 75_000, 2048, 256},
		"tiny machine":      {0, 75_000, 256, 96},
		"configured":        {1000, 10, 2048, 1000},
		"below the minimum": {1, 75_000, 16384, 96},
	} {
		if got := cacheBudget(tc.setting, tc.users, tc.memoryMiB<<20) >> 20; got != tc.wantMiB {
			t.Errorf("%s: %d MiB, want %d", name, got, tc.wantMiB)
		}
	}
}

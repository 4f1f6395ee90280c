package state

import (
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/log"
)

func TestFileExpires(t *testing.T) {
	const month, never = 30 * 24 * time.Hour, 0
	for name, tt := range map[string]struct {
		file                    Item
		maxAge, wanted, applied time.Duration
		want                    time.Duration
	}{
		"by default":                     {Item{}, 0, 0, 0, never},
		"of 1.9, by default":             {Item{KeptForYear: true}, 0, 0, 0, never},
		"with its messages":              {Item{}, month, 0, 0, month},
		"of 1.9, with short messages":    {Item{KeptForYear: true}, month, 0, 0, fileYear},
		"of 1.9, with long messages":     {Item{KeptForYear: true}, 2 * fileYear, 0, 0, 2 * fileYear},
		"retracted":                      {Item{Retracted: true}, 0, 0, 0, fileYear},
		"retracted, with short messages": {Item{Retracted: true}, month, 0, 0, month},
		"of 1.9, retracted":              {Item{Retracted: true, KeptForYear: true}, month, 0, 0, fileYear},
		"as set":                         {Item{KeptForYear: true}, 0, month, month, month},
		"as set, beyond its messages":    {Item{}, month, fileYear, fileYear, fileYear},
		"set, in the grace period":       {Item{}, 0, month, 0, never},
		"reset, in the grace period":     {Item{}, month, 0, fileYear, fileYear},
	} {
		limits := []Limit{
			{Name: MaxAge.Name(), Wanted: int64(tt.maxAge), Applied: int64(tt.maxAge)},
			{Name: FileExpiry.Name(), Wanted: int64(tt.wanted), Applied: int64(tt.applied)},
		}
		g := &Guard{limits: func() []Limit { return limits }}
		if end, _ := g.FileExpires(tt.file); end.Sub(tt.file.Time) != tt.want {
			t.Errorf("%s: the file expires after %v, want %v", name, end.Sub(tt.file.Time), tt.want)
		}
	}
}

// Release 1.9 rejects the value 0, so both releases must do so at its cluster version.
func TestZeroFileExpiryNeedsVersion(t *testing.T) {
	r := fsmtest.New(t, cluster.Module(), config.Module())
	node := cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.LastingFiles - 1, Node: node}))
	r.Refused(config.SetEntry(FileExpiry.Name(), "0s", 0), fault.NotAcceptable)

	r.Must(cluster.VersionEntry(log.LastingFiles))
	r.Must(config.SetEntry(FileExpiry.Name(), "0s", 0))
	r.Refused(config.SetEntry(FileExpiry.Name(), "1s", 0), fault.NotAcceptable)
}

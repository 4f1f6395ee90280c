package backups

import (
	"testing"
	"time"

	"muster/fsm/config"
	"muster/internal/storage/backupstore"
)

// TestLatest: a backup is due since the clock showed its time, today or yesterday.
func TestLatest(t *testing.T) {
	at := func(day, hour, minute int) time.Time { return time.Date(2027, 3, day, hour, minute, 0, 0, time.UTC) }
	for _, tc := range []struct {
		now   time.Time
		clock string
		want  time.Time
	}{{at(5, 2, 29), "02:30", at(4, 2, 30)}, {at(5, 2, 30), "02:30", at(5, 2, 30)}, {at(1, 0, 0), "23:59", time.Date(2027, 2, 28, 23, 59, 0, 0, time.UTC)}} {
		if got := latest(tc.now, tc.clock); !got.Equal(tc.want) {
			t.Errorf("%s at %s: %s", tc.clock, tc.now, got)
		}
	}
}

func TestSettings(t *testing.T) {
	for text, ok := range map[string]bool{"": true, "02:30": true, "23:59": true, "24:00": false, "2:30": false, "02:60": false, "02:30 ": false} {
		if (config.ValidateSetting("backup.daily", text) == nil) != ok {
			t.Errorf("clock %q: %v", text, config.ValidateSetting("backup.daily", text))
		}
	}
	for text, ok := range map[string]bool{"": true, "/backup": true, "backup": false} {
		if (checkFolder(text) == nil) != ok {
			t.Errorf("folder %q: %v", text, checkFolder(text))
		}
	}
}

func TestDestinations(t *testing.T) {
	for text, ok := range map[string]bool{
		"": true, "https://s3.example.com/bucket": true, "http://127.0.0.1:9000/bucket/a/b/": true, "sftp://muster@vault/srv/muster": true, "sftp://muster@vault:2222/~/muster": true,
		"/backup": false, "s3://bucket/prefix": false, "https://s3.example.com": false, "https://key@s3.example.com/bucket": false, "https://s3.example.com/bucket?x": false,
		"sftp://vault/srv": false, "sftp://muster:secret@vault/srv": false, "sftp://muster:se/cret@vault/srv": false, "sftp://muster@vault/": false,
	} {
		if err := checkDestination(text); (err == nil) != ok {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestWorseDamagePrevails(t *testing.T) {
	ascending := []backupstore.Damage{
		{Problem: "an uploaded file"},
		{Problem: "a late segment", Broken: true, Until: time.Unix(2, 0)},
		{Problem: "an early segment", Broken: true, Until: time.Unix(1, 0)},
		{Problem: "an SSTable", Broken: true},
	}
	for i, found := range ascending {
		for j, recorded := range ascending {
			known := map[string]backupstore.Damage{"a.mbk": found}
			addDamage(known, backupstore.Verification{Damaged: map[string]backupstore.Damage{"a.mbk": recorded}})
			if got := known["a.mbk"].Problem; got != ascending[max(i, j)].Problem {
				t.Errorf("%s and %s: got %s", found.Problem, recorded.Problem, got)
			}
		}
	}
}

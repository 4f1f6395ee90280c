package backupstore

import (
	"context"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
)

// Checks has the latest verdict of a manual or scheduled verification on each backup, by name.
//
// It is stored apart from the Verification, so that recording a pass never overwrites damage. If two nodes write it at
// once, the verdicts of one are lost, and a pass that thereby returns yields to the damage in the Verification.
type Checks map[string]Checked

// Checked is the verdict on a file, which a later file of that name does not inherit.
type Checked struct {
	Bytes   int64            `json:"bytes"`
	Written time.Time        `json:"written"`
	Check   backupfile.Check `json:"check"`
}

// Of reports whether the verdict is about a file.
func (c Checked) Of(b backupfile.File) bool { return c.Bytes == b.Bytes && c.Written.Equal(b.Written) }

// Set records the verdict on a file.
func (c Checks) Set(b backupfile.File, check backupfile.Check) {
	c[b.Name] = Checked{b.Bytes, b.Written, check}
}

func checksName(clusterID string) string { return verifiedDir + "/" + clusterID + "-checks" }

func readChecks(ctx context.Context, s Store, clusterID string) (Checks, error) {
	c := Checks{}
	err := readDocument(ctx, s, checksName(clusterID), &c)
	if fault.Is(err, fault.NotFound) {
		return Checks{}, nil
	}
	return c, err
}

// UpdateChecks changes a cluster's verdicts, and drops those on files that are gone.
func UpdateChecks(ctx context.Context, s Store, clusterID string, change func(Checks)) error {
	files, err := Backups(ctx, s)
	if err != nil {
		return err
	}
	checks, err := readChecks(ctx, s, clusterID)
	if err != nil {
		return err
	}

	change(checks)
	for name := range checks {
		if !slices.ContainsFunc(files, func(b backupfile.File) bool { return b.Name == name }) {
			delete(checks, name)
		}
	}
	return writeDocument(ctx, s, checksName(clusterID), checks)
}

// AddChecks sets the Check of each file: its verdict, or the damage that was found since. known is damage that the
// store may not record. If the store fails, only that is shown.
func (c Catalog) AddChecks(ctx context.Context, s Store, clusterID string, files []backupfile.File, known map[string]Damage) {
	var checks Checks
	v, err := c.ReadVerification(ctx, s, clusterID)
	if err == nil {
		checks, _ = readChecks(ctx, s, clusterID)
	}

	for i, b := range files {
		last := checks[b.Name]
		if last.Of(b) {
			files[i].Check = &last.Check
		}

		d := v.Damaged[b.Name]
		if d.Found.IsZero() {
			d.Found = v.Time
		}
		if other := known[b.Name]; d.Problem == "" || other.Found.After(d.Found) {
			d = other
		}
		if d.Problem != "" && !last.supersedes(d) {
			files[i].Check = d.Verdict(d.Found)
		}
	}
}

// supersedes reports whether a verdict already takes some damage into account.
func (c Checked) supersedes(d Damage) bool {
	if c.Check.Result == backupfile.Damaged {
		return !c.Check.AsOf().Before(d.Found)
	}
	return c.Check.Result == backupfile.Whole && c.Check.AsOf().After(d.Found)
}

// Verdict presents damage as the result of a verification.
func (d Damage) Verdict(at time.Time) *backupfile.Check {
	return &backupfile.Check{Result: backupfile.Damaged, Problem: d.Problem, Begun: at, Ended: at}
}

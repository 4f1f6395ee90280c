package backupstore

import (
	"context"
	"maps"
	"time"

	"muster/internal/fault"
)

// Verification is the result of a scheduled verification, amended by manual ones and by inspections.
type Verification struct {
	Time    time.Time         `json:"time"`
	Base    string            `json:"base,omitempty"`    // the latest full backup at that time
	Damaged map[string]Damage `json:"damaged,omitempty"` // by backup
}

// Damage is a defect of a full backup or of the segments and files between it and the next one.
type Damage struct {
	Problem string    `json:"problem"`
	Broken  bool      `json:"broken,omitempty"` // more than uploaded files is affected
	Until   time.Time `json:"until,omitzero"`   // if Broken: the last restorable moment

	Found    time.Time `json:"found,omitzero"`     // by muster backup check or an inspection
	Listed   bool      `json:"listed,omitempty"`   // an inspection of the listing has found it, and clears it
	Unpacked bool      `json:"unpacked,omitempty"` // only unpacking reveals it, so a scheduled verification cannot clear it
	Unlinked bool      `json:"unlinked,omitempty"` // no archived log continued the backup when it was found
}

// Worse returns the damage that leaves less to restore, and d if there is no difference. The zero Damage is none.
func (d Damage) Worse(other Damage) Damage {
	if d.Problem == "" || other.Broken && (!d.Broken || other.Until.Before(d.Until)) {
		return other
	}
	return d
}

// Findings are the verdicts on a cluster's backups. One that is in neither map is intact.
type Findings struct {
	Damaged map[string]Damage // by backup
	Unknown map[string]error  // by backup: why a part of it has no verdict

	Postponed bool  // objects are left for the next inspection to read
	Failure   error // of the first object that the store could not deliver
}

// Unfinished reports whether a backup's earlier damage stands, because it may be in a part that is yet to be read.
func (f Findings) Unfinished(backup string) bool {
	return f.Unknown[backup] != nil && (f.Postponed || f.Failure != nil)
}

// ReadVerification returns a cluster's latest result, without backups that were deleted since. It is zero if there is none.
func (c Catalog) ReadVerification(ctx context.Context, s Store, clusterID string) (v Verification, err error) {
	if err = readDocument(ctx, s, verifiedDir+"/"+clusterID, &v); fault.Is(err, fault.NotFound) {
		return Verification{}, nil
	}
	maps.DeleteFunc(v.Damaged, func(name string, d Damage) bool {
		_, linked := c.BaseOf(name)
		expired := !linked && !d.Unlinked // the damage may have been in the log
		return !c.stored[name] || expired
	})
	return v, err
}

// Write stores the result for all nodes that use the store.
func (v Verification) Write(ctx context.Context, s Store, clusterID string) error {
	return writeDocument(ctx, s, verifiedDir+"/"+clusterID, v)
}

// RecordInspection replaces the findings of the previous inspection in a cluster's verification result, from which
// all nodes take the restorable ranges. It returns that result, and whether it has changed.
func (c Catalog) RecordInspection(ctx context.Context, s Store, clusterID string, found Findings) (Verification, bool, error) {
	v, err := c.ReadVerification(ctx, s, clusterID)
	if err != nil {
		return v, false, err
	}

	damaged := map[string]Damage{}
	for name, d := range v.Damaged {
		if !d.Listed || found.Unfinished(name) {
			damaged[name] = d
		}
	}
	for name, d := range found.Damaged {
		d.Listed = true
		if !d.Unlinked {
			damaged[name] = damaged[name].Worse(d)
		}
	}

	same := func(a, b Damage) bool {
		return a.Problem == b.Problem && a.Listed == b.Listed && a.Until.Equal(b.Until)
	}
	if maps.EqualFunc(v.Damaged, damaged, same) {
		return v, false, nil
	}
	v.Damaged = damaged
	return v, true, v.Write(ctx, s, clusterID)
}

// Package compliance applies retention and legal holds to the compliance record, and lets compliance officers search
// and export it. Package capture writes the record, and the package comment of state has its contract.
//
// Invariants: nothing under a hold expires; every search, context view and export is audited with its criteria.
//
// Scenario tests are in cmd/internal/scenarios/compliance_test.go, cmd/internal/scenarios/compliance_search_test.go
// and cmd/internal/scenarios/deletion_test.go.
package compliance

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"muster/feature/records/capture"
	"muster/feature/records/e2ee"
	"muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/admin/complianceapi"
	"muster/internal/operation"
	"muster/router"
)

// Files opens uploaded files for an export, and finds those that a retention change would delete.
type Files interface {
	Evidence(ctx context.Context, id string) (name string, content io.ReadCloser, err error)
	HeldUploads(ctx context.Context, q *state.Query) []state.Record
	Expiring(before, after *state.Guard, fn func(uploaded time.Time) bool)
}

// Feature is the compliance record.
type Feature struct {
	r          *router.Router
	recorder   capture.Recorder
	unmatched  unmatchedHolds
	external   func() state.Store
	files      Files
	archive    ArchiveMeter // nil without a message log
	running    sync.Map     // export ID → *progress of a download from this node
	incomplete sync.Map     // checksum of a download from this node → warning about its missing files and encrypted records

	storedGaps    atomic.Pointer[func() storedGaps]
	continuations continuations

	offSince      atomic.Pointer[time.Time]
	securingSince atomic.Int64 // Unix seconds

	recorded, expired, searches, exported atomic.Int64
}

// New returns the feature.
func New() *Feature {
	return &Feature{external: func() state.Store { return nil }}
}

// UseStore plugs in an external store. store is called for each search, and returns nil while none is configured.
func (f *Feature) UseStore(store func() state.Store) *Feature {
	f.external = store
	return f
}

// UseFiles lets exports include uploaded files.
func (f *Feature) UseFiles(files Files) { f.files = files }

// Recorder returns what the features through which messages pass record them with.
func (f *Feature) Recorder() *capture.Recorder { return &f.recorder }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// MessageState implements router.MessageStateful.
func (*Feature) MessageState() fsm.Module { return state.MessageModule() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.archive = router.Part[ArchiveMeter](reg.Env())
	f.r = reg.Router()
	f.recorder.Setup(reg)
	e2ee.Setup(reg)
	f.forgetGaps()
	reg.OnReload(f.forgetGaps)
	for _, t := range []fsm.AnyTable{state.GapTable, config.SettingTable} {
		reg.Watch(t, func(fsm.Change) { f.forgetGaps() })
	}
	if f.r.MessageLog() == nil {
		return nil
	}
	reg.Pipeline.RecordTransient.Add(f.recorder.Transient)
	reg.Pipeline.Observe.Add(f.recorder.ObserveOffer)
	reg.Pipeline.Stopped.Add(f.recorder.Stopped)
	reg.Schedule(f.gapKeeping())
	reg.Watch(state.Records, func(c fsm.Change) {
		if c.Before == nil {
			f.recorded.Add(1)
		}
	})
	f.noteSwitch()
	reg.OnReload(f.noteSwitch)
	reg.Watch(config.SettingTable, func(fsm.Change) { f.noteSwitch() })
	reg.Schedule(f.maintenance())
	return nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return append(f.retentionOperations(),
		complianceapi.OpStatus.Handle(f.status),
		complianceapi.OpSearch.Handle(f.search),
		complianceapi.OpContext.Handle(f.context),
		complianceapi.OpHolds.Handle(f.listHolds),
		complianceapi.OpHold.Handle(f.placeHold),
		complianceapi.OpRelease.Handle(f.releaseHold),
		complianceapi.OpRules.Handle(f.listRules),
		complianceapi.OpRetain.Handle(f.retain),
		complianceapi.OpExports.Handle(f.listExports),
		complianceapi.OpExport.Handle(f.requestExport),
		complianceapi.OpApprove.Handle(f.approve),
		complianceapi.OpReject.Handle(f.reject),
		complianceapi.OpDownload.Handle(f.download),
		complianceapi.OpAudit.Handle(f.listAudit),
	)
}

package operate

import (
	"context"
	"strconv"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

// Register adds the node's own operations to an executor.
func (o *Operator) Register(x *operation.Executor) {
	o.executor = x
	x.Add(append(o.Operations(), listOperations(x))...)
}

// Operations implements operation.Declarer.
func (o *Operator) Operations() []operation.Operation {
	return []operation.Operation{
		serve(o, adminapi.OpAssignMode, (*Operator).setMode),
		serve(o, adminapi.OpAssignUser, withBody((*Operator).assignUsers)),
		serve(o, adminapi.OpAssignRebalance, plain((*Operator).startRebalance)),
		serve(o, adminapi.OpAssignStop, plain((*Operator).stopRebalance)),
		serve(o, adminapi.OpBackupCreate, (*Operator).createBackup),
		serve(o, adminapi.OpCertsNames, plain((*Operator).CertificateNames)),
		serve(o, adminapi.OpCertsRequest, withBody((*Operator).RequestCertificate)),
		serve(o, adminapi.OpCertsList, plain((*Operator).Certificates)),
		serve(o, adminapi.OpCertsCheck, withBody((*Operator).CheckCertificate)),
		serve(o, adminapi.OpCertsInstall, withBody((*Operator).InstallCertificate)),
		operation.Assess(serve(o, adminapi.OpCertsForget, (*Operator).forgetCertificate), o.certificateLoss),
		serve(o, adminapi.OpCertsReload, plain((*Operator).ReloadCertificates)),
		serve(o, adminapi.OpUserName, withBatch((*Operator).setNames)),
		serve(o, adminapi.OpDomainList, plain((*Operator).domains)),
		serve(o, adminapi.OpDomainAdd, (*Operator).addDomain),
		serve(o, adminapi.OpDomainRemove, (*Operator).removeDomain),
		serve(o, adminapi.OpAlarmList, plain((*Operator).Alarms)),
		serve(o, adminapi.OpClusterEvents, plain((*Operator).events)),
		serve(o, adminapi.OpGroupList, plain((*Operator).listGroups)),
		serve(o, adminapi.OpGroupShow, (*Operator).showGroup),
		serve(o, adminapi.OpGroupPut, (*Operator).putGroup),
		serve(o, adminapi.OpGroupRemove, (*Operator).removeGroup),
		serve(o, adminapi.OpHAStatus, plain((*Operator).HA)),
		serve(o, adminapi.OpHAFailover, (*Operator).failover),
		serve(o, adminapi.OpHAFallback, (*Operator).Fallback),
		serve(o, adminapi.OpSystemCheckHardening, plain((*Operator).CheckHardening)),
		serve(o, adminapi.OpSystemCheck, plain((*Operator).Check)),
		serve(o, adminapi.OpSystemCheckLogin, (*Operator).checkLogin),
		serve(o, adminapi.OpUserCreateCheck, withBatch((*Operator).checkUsers)),
		serve(o, adminapi.OpUserNameCheck, withBatch((*Operator).checkNames)),
		serve(o, adminapi.OpRosterImportCheck, withBatch((*Operator).CheckPairs)),
		serve(o, adminapi.OpLoginList, plain((*Operator).logins)),
		serve(o, adminapi.OpLoginUnlock, (*Operator).unlock),
		serve(o, adminapi.OpMessageTrace, (*Operator).trace),
		serve(o, adminapi.OpNodeList, plain((*Operator).Nodes)),
		serve(o, adminapi.OpNodeToken, (*Operator).NewToken),
		serve(o, adminapi.OpNodeRemove, (*Operator).RemoveNode),
		serve(o, adminapi.OpNodeSite, (*Operator).setSite),
		serve(o, adminapi.OpPublisherMove, (*Operator).movePublisher),
		serve(o, adminapi.OpClusterStatus, plain((*Operator).Status)),
		serve(o, adminapi.OpReplicationStatus, plain((*Operator).Replication)),
		serve(o, adminapi.OpReplicationCompare, plain((*Operator).compareDigests)),
		serve(o, adminapi.OpServicesList, plain((*Operator).Services)),
		serve(o, adminapi.OpServicesStart, (*Operator).startService),
		serve(o, adminapi.OpServicesStop, (*Operator).stopService),
		serve(o, adminapi.OpOverrideSet, (*Operator).override),
		serve(o, adminapi.OpOverrideEnd, (*Operator).endOverride),
		serve(o, adminapi.OpSessionsList, (*Operator).listSessions),
		serve(o, adminapi.OpSessionsEnd, (*Operator).endSessions),
		serve(o, adminapi.OpSettingsList, (*Operator).listSettings),
		serve(o, adminapi.OpSettingsGet, (*Operator).getSetting),
		serve(o, adminapi.OpSettingsSet, (*Operator).setSetting),
		serve(o, adminapi.OpSettingsReset, (*Operator).resetSetting),
		serve(o, adminapi.OpNodeDrain, (*Operator).startDrain),
		serve(o, adminapi.OpNodeDrainCancel, (*Operator).cancelDrain),
		serve(o, adminapi.OpUpgradeStatus, (*Operator).Upgrade),
		serve(o, adminapi.OpUpgradePostpone, (*Operator).postponeRaise),
		serve(o, adminapi.OpUserList, (*Operator).listUsers),
		serve(o, adminapi.OpUserShow, (*Operator).showUser),
		serve(o, adminapi.OpUserCreate, withBatch((*Operator).CreateUsers)),
		serve(o, adminapi.OpUserChange, (*Operator).changeUser),
		serve(o, adminapi.OpUserDelete, (*Operator).deleteUser),
		serve(o, adminapi.OpRosterImport, withBatch((*Operator).ImportPairs)),
		serve(o, adminapi.OpClusterVersions, plain((*Operator).version)),
		serve(o, adminapi.OpClusterVersion, plain((*Operator).raiseVersion)),
	}
}

// serve gives a declaration its implementation.
func serve[In, Out any](o *Operator, d operation.Declaration[In, Out], method func(*Operator, context.Context, *In) (Out, error)) operation.Operation {
	return d.Handle(func(ctx context.Context, in *In) (*Out, error) {
		out, err := method(o, ctx, in)
		return &out, err
	})
}

func listOperations(x *operation.Executor) operation.Operation {
	return operation.New("operation.list", operation.Reader, "List the operations served at /operations/NAME.",
		func(context.Context, *operation.None) (*[]adminapi.Operation, error) {
			var all []adminapi.Operation
			for _, o := range x.Generic() {
				all = append(all, adminapi.Describe(o))
			}
			return &all, nil
		}, operation.Route("GET /operations"))
}

// plain adapts a method without parameters.
func plain[Out any](method func(*Operator, context.Context) (Out, error)) func(*Operator, context.Context, *operation.None) (Out, error) {
	return func(o *Operator, ctx context.Context, _ *operation.None) (Out, error) { return method(o, ctx) }
}

// withBody adapts a method that takes the request body.
func withBody[T, Out any](method func(*Operator, context.Context, T) (Out, error)) func(*Operator, context.Context, *adminapi.Body[T]) (Out, error) {
	return func(o *Operator, ctx context.Context, in *adminapi.Body[T]) (Out, error) {
		return method(o, ctx, in.Body)
	}
}

// withBatch adapts a method that takes at most adminapi.MaxBatch items.
func withBatch[T any](method func(*Operator, context.Context, []T) ([]adminapi.Outcome, error)) func(*Operator, context.Context, *adminapi.Body[[]T]) (adminapi.Outcomes, error) {
	return func(o *Operator, ctx context.Context, in *adminapi.Body[[]T]) (adminapi.Outcomes, error) {
		if len(in.Body) > adminapi.MaxBatch {
			return nil, fault.New(fault.TooLarge, "admin.read", "", "the request has too many items; send at most "+strconv.Itoa(adminapi.MaxBatch)+" at a time")
		}
		return method(o, ctx, in.Body)
	}
}

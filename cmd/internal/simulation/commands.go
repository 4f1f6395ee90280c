package simulation

import (
	"bytes"
	"context"
	"net/http"
	"time"

	"muster/cmd/internal/node"
	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/storage/backupstore"
	"muster/replication"
	backupfile "muster/replication/backup"
	"muster/replication/pki"
)

// backupPassphrase encrypts all backups.
const backupPassphrase = "passphrase of the simulation"

// backupFolder is a directory that all machines share. Its path is the same in every run.
const backupFolder = "/proc/self/cwd/backups"

// do runs an operation as nodetest.Administrator.
func (s *server) do(name string, in, out any) error {
	return s.DoAs(nodetest.Administrator, nodetest.CommandTimeout, name, in, out)
}

// catchUp waits briefly until the node has applied all that the control log has committed.
func (s *server) catchUp() error {
	return s.Call(time.Second, func(ctx context.Context, n nodetest.Node) error { return n.Router().Executor().Barrier(ctx) })
}

// refill is muster cluster refill.
func (s *server) refill() error {
	return s.Command(func(ctx context.Context, _ *nodetest.Process) error {
		plan, err := replication.PlanRecovery(s.Data)
		if err != nil {
			return err
		}
		return plan.Refill(ctx)
	})
}

// recover is muster cluster recover, on a running or a stopped node. confirm stands for the administrator's review.
func (s *server) recover(confirm func(*replication.Recovery) error) error {
	if s.enabled {
		return s.recoverRunning(confirm)
	}
	return s.Command(func(_ context.Context, _ *nodetest.Process) error {
		plan, err := replication.PlanRecovery(s.Data)
		if err != nil {
			return err
		}
		if other, ok := plan.Answering(); ok {
			return fault.New(fault.Conflict, "cluster.recover", other.Name, "another node is running")
		}
		if err := confirm(plan); err != nil {
			return err
		}
		return plan.Execute()
	})
}

func (s *server) recoverRunning(confirm func(*replication.Recovery) error) error {
	return s.Command(func(ctx context.Context, _ *nodetest.Process) error {
		var plan replication.Recovery
		socket := adminapi.NewClient(s.Data)
		if err := socket.Call(ctx, http.MethodGet, "/recovery", nil, &plan); err != nil {
			return err
		}
		if err := confirm(&plan); err != nil {
			return err
		}
		var lost []uint32
		for _, n := range plan.Others {
			lost = append(lost, n.ID)
		}
		return socket.Call(ctx, http.MethodPost, "/recovery", lost, nil)
	})
}

// backup is muster backup --files.
func (s *server) backup() ([]byte, error) {
	var file bytes.Buffer
	err := s.Call(nodetest.CommandTimeout, func(ctx context.Context, n nodetest.Node) error {
		return n.Operator().Backup(ctx, &file, adminapi.BackupRequest{Passphrase: backupPassphrase}, func(int64) {})
	})
	return file.Bytes(), err
}

// restore is muster restore with a file.
func (s *server) restore(file []byte) error {
	return s.restoreFrom(backupfile.Input{Path: "backup", Stream: bytes.NewReader(file)})
}

// restoreUntil is muster restore --until --undo-revocations --allow-missing-files with backupFolder.
func (s *server) restoreUntil(until time.Time) error {
	name, err := backupstore.Choose(context.Background(), backupstore.Directory{Path: backupFolder}, until)
	if err != nil {
		return err
	}
	return s.restoreFrom(backupfile.Input{Path: backupFolder + "/" + name, Replay: backupfile.ReplayRequired, Until: until, AllowMissing: true})
}

func (s *server) restoreFrom(in backupfile.Input) error {
	return s.Command(func(ctx context.Context, _ *nodetest.Process) error {
		_, _, err := backupfile.Restore(ctx, backupfile.RestoreOptions{Input: in, Passphrase: pki.Secret(backupPassphrase), UndoRevocations: true,
			Dir: s.Data, Node: s.Member(), Machines: node.BackupMachines()})
		return err
	})
}

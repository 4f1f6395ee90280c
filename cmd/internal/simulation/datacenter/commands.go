package datacenter

import (
	"bytes"
	"context"
	"net/http"
	"time"

	"muster/cmd/internal/node"
	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/storage/backupstore"
	"muster/log"
	"muster/replication"
	"muster/replication/backup"
	"muster/replication/pki"
)

const commandTimeout = 20 * time.Second

// Passphrase encrypts all backups.
const Passphrase = "passphrase of the simulation"

// BackupFolder is a directory that all machines share. Its path is the same in every run.
const BackupFolder = "/proc/self/cwd/backups"

// command runs fn as a process of the CLI on this machine.
func (m *Machine) command(fn func(ctx context.Context, data string) error) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	m.spawn().clock.Run(func() { err = fn(ctx, m.config().Data) })
	return err
}

func (m *Machine) member() cluster.Member {
	c := m.config()
	return cluster.Member{Name: c.Name, ClusterAddr: c.ClusterAdvertise, Addrs: c.Listeners(), NewestVersion: log.NewestVersion, Witness: m.Witness}
}

// Do runs an operation of the registry as an administrator. in and out are converted through JSON; out may be nil.
func (m *Machine) Do(name string, in, out any) error {
	return m.DoAs(operation.Caller{Name: "local:0", Surface: "cli", Role: operation.Administrator}, name, in, out)
}

// DoAs is Do for any caller.
func (m *Machine) DoAs(caller operation.Caller, name string, in, out any) error {
	return m.Call(commandTimeout, func(ctx context.Context, n *node.Node) error {
		return n.Router().Executor().Call(operation.As(ctx, caller), name, in, out)
	})
}

// CatchUp waits briefly until the node has applied all that the control log has committed.
func (m *Machine) CatchUp() error {
	return m.Call(time.Second, func(ctx context.Context, n *node.Node) error { return n.Router().Executor().Barrier(ctx) })
}

// Init is muster cluster init.
func (m *Machine) Init(name string) error {
	return m.command(func(_ context.Context, data string) error {
		_, err := replication.Init(replication.InitOptions{Dir: data, ClusterName: name, Domain: Domain, Node: m.member()})
		return err
	})
}

// Join is muster node token on a member, followed by muster node join.
func (m *Machine) Join(member *Machine) error {
	var created struct{ Token string }
	if err := member.Do("node.token", struct{ For time.Duration }{time.Hour}, &created); err != nil {
		return err
	}
	return m.command(func(ctx context.Context, data string) error {
		token, err := pki.ParseToken(created.Token)
		if err == nil {
			_, err = replication.Join(ctx, replication.JoinOptions{Dir: data, Addr: member.IP + ClusterPort, Token: token, Node: m.member()})
		}
		return err
	})
}

// Refill is muster cluster refill.
func (m *Machine) Refill() error {
	return m.command(func(ctx context.Context, data string) error {
		plan, err := replication.PlanRecovery(data)
		if err != nil {
			return err
		}
		return plan.Refill(ctx)
	})
}

// Recover is muster cluster recover, on a running or a stopped node. confirm stands for the administrator's review.
func (m *Machine) Recover(confirm func(*replication.Recovery) error) error {
	if m.enabled {
		return m.recoverRunning(confirm)
	}
	return m.command(func(_ context.Context, data string) error {
		plan, err := replication.PlanRecovery(data)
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

func (m *Machine) recoverRunning(confirm func(*replication.Recovery) error) error {
	return m.command(func(ctx context.Context, data string) error {
		var plan replication.Recovery
		socket := adminapi.NewClient(data)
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

// Backup is muster backup --files.
func (m *Machine) Backup() ([]byte, error) {
	var file bytes.Buffer
	err := m.Call(commandTimeout, func(ctx context.Context, n *node.Node) error {
		return n.Operator().Backup(ctx, &file, adminapi.BackupRequest{Passphrase: Passphrase}, func(int64) {})
	})
	return file.Bytes(), err
}

// Restore is muster restore with a file.
func (m *Machine) Restore(file []byte) error {
	return m.restore(backup.Input{Path: "backup", Stream: bytes.NewReader(file)})
}

// RestoreUntil is muster restore --until --undo-revocations --allow-missing-files with BackupFolder.
func (m *Machine) RestoreUntil(until time.Time) error {
	name, err := backupstore.Choose(context.Background(), backupstore.Directory{Path: BackupFolder}, until)
	if err != nil {
		return err
	}
	return m.restore(backup.Input{Path: BackupFolder + "/" + name, Replay: backup.ReplayRequired, Until: until, AllowMissing: true})
}

func (m *Machine) restore(in backup.Input) error {
	return m.command(func(ctx context.Context, data string) error {
		_, _, err := backup.Restore(ctx, backup.RestoreOptions{Input: in, Passphrase: pki.Secret(Passphrase), UndoRevocations: true,
			Dir: data, Node: m.member(), Machines: node.BackupMachines()})
		return err
	})
}

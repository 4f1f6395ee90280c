package postgres

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"muster/fsm/restore"
	"muster/internal/draft"
	"muster/internal/operation"
	"muster/internal/outside"
)

const probeTimeout = 5 * time.Second // for all steps with one server

// test changes nothing in the database, and its failures are not held against a server.
func (f *Feature) test(ctx context.Context, _ *operation.None) (*operation.TestReport, error) {
	live := f.live.With(draft.Settings(ctx))
	password, err := draft.Secret(ctx, secretName, f.openSecret)
	if err != nil {
		return nil, err
	}
	servers, out := strings.Fields(live.String(setServers)), &operation.TestReport{Steps: []operation.Step{}}
	if len(servers) == 0 {
		out.Text = textOff.Text()
		return out, nil
	}
	ctx, primary := outside.AsTest(ctx), ""
	for _, server := range servers {
		before := len(out.Steps)
		err := f.client.system.Try(ctx, server, func(ctx context.Context, server string) error {
			return f.probe(ctx, accountOf(live, password), server, out)
		})
		switch {
		case err == nil && primary == "":
			primary = server
		case err != nil && len(out.Steps) == before: // not attempted
			out.Steps = append(out.Steps, operation.Step{Server: server, Step: "connect", Result: err.Error()})
		}
		out.Failed = out.Failed || err != nil && !errors.Is(err, errStandby)
	}
	switch {
	case primary == "":
		out.Text, out.Failed = textTestFailed.Text(), true
	case out.Failed:
		out.Text = textTestDegraded.Text(primary)
	default:
		out.Text = textTestPassed.Text(primary)
	}
	return out, nil
}

func (f *Feature) probe(ctx context.Context, a account, server string, out *operation.TestReport) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	step := func(name string, run func() (string, error)) error {
		began := time.Now()
		result, err := run()
		if err = classify(err); err != nil {
			result = err.Error()
		}
		out.Steps = append(out.Steps, operation.Step{Server: server, Step: name, OK: err == nil || errors.Is(err, errStandby), Milliseconds: time.Since(began).Milliseconds(), Result: result})
		return err
	}
	var conn *pgx.Conn
	err := step("connect", func() (string, error) {
		conf, err := a.poolConfig(server)
		if err != nil {
			return "", err
		}
		if conn, err = pgx.ConnectConfig(ctx, conf.ConnConfig); !a.tls {
			return textUnencrypted.Text(a.user), err
		}
		return textEncrypted.Text(a.user), err
	})
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	err = step("server", func() (string, error) {
		version, _, _ := strings.Cut(conn.PgConn().ParameterStatus("server_version"), " ")
		return textPrimary.Text(version), checkServer(ctx, conn)
	})
	if err != nil {
		return err
	}
	return step("schema", func() (string, error) { return f.probeSchema(ctx, conn) })
}

func (f *Feature) probeSchema(ctx context.Context, conn *pgx.Conn) (string, error) {
	p, err := readProgress(ctx, conn, false)
	if errors.Is(err, errUninitialized) {
		var may bool
		err := conn.QueryRow(ctx, `SELECT coalesce((SELECT has_schema_privilege(oid, 'CREATE') FROM pg_namespace WHERE nspname = 'muster'),
			has_database_privilege(current_database(), 'CREATE'))`).Scan(&may)
		switch {
		case err != nil:
			return "", err
		case !may:
			return "", unusable(textNoPrivilege.Text())
		case f.messages != nil && removedBelow(f.messages) > 0:
			return "", errLoss
		}
		return textEmpty.Text(), nil
	}
	if err != nil {
		return "", err
	}
	switch err := p.checkWriter(identityOf(f.control)); {
	case err != nil:
		return "", err
	case restore.Pending(f.control):
		return "", errUnconfirmed
	case f.messages != nil && removedBelow(f.messages) > 0 && p.checkComplete(removedBelow(f.messages)) != nil:
		return "", errLoss
	}
	return textSchemaOK.Text(p.version), nil
}

package cisco

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"muster/internal/fault"
)

// stallingDatabase sends two rows and then stops responding.
func stallingDatabase(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go func() { _, _ = io.Copy(io.Discard, server) }()
	go func() {
		ready, data := &pgproto3.ReadyForQuery{TxStatus: 'I'}, &pgproto3.DataRow{Values: [][]byte{nil}}
		b := pgproto3.NewBackend(server, server)
		for _, m := range []pgproto3.BackendMessage{&pgproto3.AuthenticationOk{}, ready, ready, &pgproto3.RowDescription{Fields: make([]pgproto3.FieldDescription, 1)}, data, data} {
			b.Send(m)
			_ = b.Flush() // fails once the client has closed
		}
	}()
	return client, nil
}

func TestStalledDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, err := pgconn.ParseConfig("postgresql://reader@127.0.0.1/db?sslmode=disable")
		if err != nil {
			t.Fatal(err)
		}
		config.DialFunc = stallingDatabase
		rows := 0
		err = database{"db", config}.scanner(jm, nil)(t.Context(), selection{}, func(*row) error {
			rows++
			time.Sleep(2 * readTimeout) // a slow cluster is no database timeout
			return nil
		})
		if rows != 2 || err == nil || !strings.Contains(fault.Public(err), "no response for 2 minutes") {
			t.Errorf("after %d rows: %v", rows, err)
		}
		time.Sleep(time.Minute) // the driver closes in the background
	})
}

func TestDatabaseIsVerifiedByDefault(t *testing.T) {
	t.Setenv("PGSSLMODE", "")
	for url, want := range map[string]bool{
		"postgresql://reader@db.example.com/db":                 true,
		"postgresql://reader@db.example.com/db?search_path=a":   true,
		"postgresql://reader@127.0.0.1,db.example.com/db":       true,
		"postgresql://reader@localhost/db?host=db.example.com":  true,
		"postgresql://reader@db.example.com/db?sslmode=require": false,
		"postgresql://reader@127.0.0.1/db":                      false,
	} {
		config, err := parseURL(url)
		if err != nil {
			t.Fatal(err)
		}

		verified := config.TLSConfig != nil && !config.TLSConfig.InsecureSkipVerify
		for _, f := range config.Fallbacks {
			verified = verified && f.TLSConfig != nil && !f.TLSConfig.InsecureSkipVerify
		}
		if verified != want {
			t.Errorf("%s: verified: %v", url, verified)
		}
	}
}

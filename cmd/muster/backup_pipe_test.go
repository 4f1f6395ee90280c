package main

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/user"
	"muster/internal/fault"
)

// runWith runs the tool with an input and an output of its own.
func (p *place) runWith(in string, out io.Writer, args ...string) (errs string, status int) {
	var e bytes.Buffer
	status = run(p.t.Context(), append([]string{"--config", p.config}, args...), strings.NewReader(in), out, &e)
	return e.String(), status
}

// faulty is an output that takes some bytes and then fails.
type faulty struct {
	left int
	err  error
}

func (f *faulty) Write(b []byte) (int, error) {
	if len(b) > f.left {
		return 0, f.err
	}
	f.left -= len(b)
	return len(b), nil
}

// TestBackupThroughPipes: what one command writes to its output another one restores from its input.
func TestBackupThroughPipes(t *testing.T) { nodetest.Run(t, testBackupThroughPipes) }

func testBackupThroughPipes(t *testing.T) {
	p := newPlace(t, "one")
	p.must("cluster", "init", "--domain", "x.test")
	p.start()
	p.must("user", "create", "alice", "--stdin")
	t.Setenv("MUSTER_PASSPHRASE", "correct horse")
	t.Chdir(t.TempDir())
	var whole bytes.Buffer
	if errs, status := p.runWith("", &whole, "backup", "-"); status != 0 || !strings.Contains(errs, "written to the output") {
		t.Fatalf("status %d: %s", status, errs)
	}
	if files, _ := filepath.Glob("*"); len(files) > 0 {
		t.Errorf("files were made: %v", files)
	}
	for _, tc := range []struct {
		name string
		err  error
		want string
	}{
		{"the reader went away", syscall.EPIPE, "the pipe was closed"},
		{"the disk is full", &os.PathError{Op: "write", Path: "x", Err: syscall.ENOSPC}, "the disk of the output is full"},
		{"something else", errors.New("odd"), "cannot be restored"},
	} {
		errs, status := p.runWith("", &faulty{1000, tc.err}, "backup", "-", "-q")
		for end := time.Now().Add(time.Minute); status == exitStatuses[fault.Conflict] && time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
			errs, status = p.runWith("", &faulty{1000, tc.err}, "backup", "-", "-q") // the node has not noticed yet that the one before ended
		}
		if status != exitStatuses[fault.Unavailable] || !strings.Contains(errs, tc.want) {
			t.Errorf("%s: status %d, %s", tc.name, status, errs)
		}
	}

	heir := newPlace(t, "heir")
	for _, tc := range []struct {
		name, input, want string
		code              fault.Code
	}{
		{"nothing", "", "the backup is empty", fault.BadRequest},
		{"a part", whole.String()[:whole.Len()-9], "truncated", fault.Unauthorized},
		{"something else", strings.Repeat("-- dump\n", 99), "not a backup", fault.BadRequest},
	} {
		for _, command := range [][]string{{"backup", "verify", "-"}, {"restore", "-"}} {
			var out bytes.Buffer
			if errs, status := heir.runWith(tc.input, &out, command...); status != exitStatuses[tc.code] || !strings.Contains(errs, tc.want) {
				t.Errorf("%v of %s: status %d, %s", command, tc.name, status, errs)
			}
		}
	}
	var out bytes.Buffer
	if errs, status := heir.runWith(whole.String(), &out, "backup", "verify", "-"); status != 0 {
		t.Errorf("verify: status %d, %s", status, errs)
	}
	if errs, status := heir.runWith(whole.String(), &out, "restore", "-"); status != 0 { // refusals have left nothing behind
		t.Fatalf("restore: status %d, %s", status, errs)
	}
	n, _ := heir.start()
	if _, ok := user.Get(n.State(), "alice@x.test"); !ok {
		t.Error("alice is not there")
	}
}

// TestSecretsThatWindowsSaved: marks and encodings of an editor are no part of a secret; bytes without a mark are all of it.
func TestSecretsThatWindowsSaved(t *testing.T) {
	for _, tc := range []struct{ name, content, secret, literal string }{
		{"plain", "correct horse\nmore", "correct horse", ""},
		{"UTF-8 with a mark", "\ufeffcorrect horse\r\n", "correct horse", "\ufeffcorrect horse"},
		{"UTF-16", "\xff\xfep\x00w\x00\r\x00\n\x00", "pw", "\xff\xfep\x00w\x00\r\x00"},
		{"a key of any bytes", "\x00\xf6\x80key", "\x00\xf6\x80key", ""},
	} {
		file := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(file, []byte(tc.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if secret, literal, err := readSecretFile(file); secret != tc.secret || literal != tc.literal || err != nil {
			t.Errorf("%s: %q, %q, %v", tc.name, secret, literal, err)
		}
	}
}

// TestHalfABackupIsRemoved: neither a named file nor one that the shell opened keeps a part that looks whole.
func TestHalfABackupIsRemoved(t *testing.T) {
	dir := t.TempDir()
	broken := func() *meter {
		return &meter{in: &breaking{strings.NewReader(strings.Repeat("x", 5000))}, quiet: true}
	}
	c := &backupCreateCmd{File: filepath.Join(dir, "a.mbk"), Quiet: true}
	if err := c.save(broken()); !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "partial file was deleted") {
		t.Errorf("saving half a backup gives %v", err)
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	out, err := os.OpenFile(filepath.Join(dir, "output"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	if _, err := out.WriteString("before"); err != nil {
		t.Fatal(err)
	}
	if err := c.send(&app{out: out}, broken()); !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "partial file was deleted") {
		t.Errorf("sending half a backup gives %v", err)
	}
	if got, err := os.ReadFile(out.Name()); err != nil || string(got) != "before" {
		t.Errorf("the output holds %d bytes, %v", len(got), err)
	}
}

// breaking ends as a connection does that the node broke off.
type breaking struct{ r *strings.Reader }

func (b *breaking) Read(p []byte) (int, error) {
	if b.r.Len() == 0 {
		return 0, errors.New("unexpected end")
	}
	return b.r.Read(p)
}

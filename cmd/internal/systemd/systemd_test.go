package systemd

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestNotifier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		socket := filepath.Join(t.TempDir(), "s")
		n := NewNotifier(socket)
		n.Status("opening\nREADY=1") // lost: nothing listens yet

		manager, err := net.ListenPacket("unixgram", socket)
		if err != nil {
			t.Fatal(err)
		}
		defer manager.Close()

		time.Sleep(2*repeatStep + time.Second)
		n.Ready("serving")
		n.Ready("serving")
		time.Sleep(time.Minute)
		n.Status("no quorum")
		n.Stopping("draining")
		n.Ready("serving")
		if err := n.write("end"); err != nil {
			t.Fatal(err)
		}

		starting := extension + "\nSTATUS=opening READY=1"
		for _, want := range []string{starting, starting, "READY=1\nSTATUS=serving", "READY=1\nSTATUS=no quorum",
			"STOPPING=1\nSTATUS=draining", "end"} {
			got := make([]byte, 4096)
			size, _, err := manager.ReadFrom(got)
			if err != nil || string(got[:size]) != want {
				t.Fatalf("%q, %v; want %q", got[:size], err, want)
			}
		}
	})
}

func TestLogPriorities(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	t.Setenv("JOURNAL_STREAM", "1:1")
	fmt.Fprintln(Log(f), "redirected")

	var st syscall.Stat_t
	if err := syscall.Stat(f.Name(), &st); err != nil {
		t.Fatal(err)
	}
	t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", st.Dev, st.Ino))
	for _, h := range []slog.Handler{slog.NewTextHandler(Log(f), nil), slog.NewJSONHandler(Log(f), nil)} {
		slog.New(h).Info("a", "level", "WARN")
		slog.New(h).Warn("b\nc")
		slog.New(h).Error("d", "level", "INFO")
	}
	fmt.Fprintln(Log(f), "cannot start\ncause")

	text, err := os.ReadFile(f.Name())
	got := ""
	for line := range strings.Lines(string(text)) {
		got += line[:3]
	}
	if err != nil || got != "red<6><4><3><6><4><3><3><3>" {
		t.Errorf("%v\n%s", err, text)
	}
}

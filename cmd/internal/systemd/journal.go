package systemd

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"regexp"
	"syscall"
)

// level matches the beginning of a record of slog's text or JSON handler.
var level = regexp.MustCompile(`^(?:time=\S+ level=|\{"time":"[^"]*","level":")(DEBUG|INFO|WARN)`)

var priorities = map[string]string{"DEBUG": "<7>", "INFO": "<6>", "WARN": "<4>"}

const errorPriority = "<3>"

// Log returns a writer that prefixes each line with its priority if f is connected to the journal, and otherwise f.
// Each write is one slog record; any other text counts as an error.
func Log(f *os.File) io.Writer {
	info, err := f.Stat()
	if err != nil {
		return f
	}

	// The variable is inherited even if the output is redirected.
	if st, ok := info.Sys().(*syscall.Stat_t); ok && os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", st.Dev, st.Ino) {
		return journal{f}
	}
	return f
}

type journal struct{ w io.Writer }

// Write implements io.Writer.
func (j journal) Write(record []byte) (int, error) {
	priority := errorPriority
	if m := level.FindSubmatch(record); m != nil {
		priority = priorities[string(m[1])]
	}

	var out []byte
	for line := range bytes.Lines(record) {
		out = append(out, priority...)
		out = append(out, line...)
	}
	if _, err := j.w.Write(out); err != nil {
		return 0, err
	}
	return len(record), nil
}

package operation

import (
	"context"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"muster/internal/fault"
)

func TestErrorsKeepTheSystemsReason(t *testing.T) {
	cause := &fs.PathError{Op: "mkdir", Path: "/private", Err: syscall.EROFS}
	o := New("disk.test", Anyone, "Fail.", func(context.Context, *struct{}) (*struct{}, error) {
		return nil, &fault.Error{Code: fault.Unavailable, Text: "cannot write", Err: cause}
	})
	for role, want := range map[Role]bool{Reader: true, "": false} {
		_, err := new(Executor).Do(As(t.Context(), Caller{Role: role}), o, &struct{}{})
		text := fault.Public(err)
		if !fault.Is(err, fault.Unavailable) || strings.Contains(text, syscall.EROFS.Error()) != want || strings.Contains(text, cause.Path) {
			t.Errorf("role %q gets %q", role, text)
		}
	}
}

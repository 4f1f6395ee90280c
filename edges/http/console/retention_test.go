package console

import (
	"context"
	nethttp "net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

// TestFailedPreviewStillAsks: a change is saved without confirmation only if it is known to delete nothing, or is refused anyway.
func TestFailedPreviewStillAsks(t *testing.T) {
	preview, change := complianceapi.OpRetentionPreview, complianceapi.Proposal{Name: "archive.max_age", Value: "1d"}
	preview.Role = operation.Anyone
	for code, asks := range map[fault.Code]bool{fault.Internal: true, fault.Timeout: true, fault.Unavailable: true, fault.NotFound: false, fault.NotAcceptable: false} {
		x := &operation.Executor{}
		x.Add(preview.Handle(func(context.Context, *complianceapi.Proposal) (*complianceapi.Deletions, error) {
			return nil, fault.New(code, "retention.preview", "", "the cause")
		}))
		q := &request{Request: httptest.NewRequest(nethttp.MethodPost, "/", nil), c: &Console{o: Options{Executor: x}}, texts: languages()["en"]}
		w := q.warnOfDeletion(change)
		if (w != nil) != asks || asks && !strings.Contains(w.Deletions[0].Summary, "Changing archive.max_age may delete") {
			t.Fatalf("%v: %+v", code, w)
		}
		if !asks {
			continue
		}
		if q.PostForm.Set(deleteField, w.Token); q.warnOfDeletion(change) != nil {
			t.Errorf("%v: the confirmation is not accepted", code)
		}
	}
}

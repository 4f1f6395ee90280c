package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"muster/internal/fault"
)

const content = "signed contract"

func embedded(t testing.TB, source io.Reader, failure error) ([]byte, UploadSet) {
	sum := sha256.Sum256([]byte(content))
	u := Upload{Name: "abc.d", Size: int64(len(content)), Digest: sum[:]}
	var b bytes.Buffer
	var set UploadSet
	open := func(context.Context, string) (io.ReadCloser, error) { return io.NopCloser(source), failure }
	if err := set.embed(&b, &meter{ctx: t.Context()}, open, u); err != nil || int64(b.Len()) != embeddedSize(u) {
		t.Fatalf("%d bytes, %d announced: %v", b.Len(), embeddedSize(u), err)
	}
	return b.Bytes(), set
}

func TestEmbeddedUploads(t *testing.T) {
	for name, tc := range map[string]struct {
		source  io.Reader
		failure error
		want    UploadSet
	}{
		"intact":               {strings.NewReader(content), nil, UploadSet{}},
		"deleted meanwhile":    {nil, fault.New(fault.Gone, "", "", ""), UploadSet{Omitted: 1}},
		"its nodes are down":   {nil, fault.New(fault.Unavailable, "", "", ""), UploadSet{Omitted: 1, Unreadable: 1}},
		"the node dies midway": {io.MultiReader(strings.NewReader("signed"), iotest.ErrReader(errors.New("reset"))), nil, UploadSet{Omitted: 1, Unreadable: 1}},
		"damaged":              {strings.NewReader(strings.ToUpper(content)), nil, UploadSet{Omitted: 1, Unreadable: 1}},
	} {
		record, set := embedded(t, tc.source, tc.failure)
		s, r := &sink{dir: t.TempDir()}, bytes.NewReader(record)
		if err := s.extract(r, &meter{ctx: t.Context()}); err != nil || r.Len() != 0 || set != tc.want {
			t.Errorf("%s: %+v, %d bytes unread, %v", name, set, r.Len(), err)
		}
		if s.shelf.Has("abc.d", int64(len(content))) != (tc.want.Omitted == 0) {
			t.Errorf("%s: %d files were restored", name, s.intact)
		}
	}
}

func FuzzExtract(f *testing.F) {
	record, _ := embedded(f, strings.NewReader(content), nil)
	f.Add(record)
	f.Add(record[:len(record)-5])
	f.Fuzz(func(t *testing.T, record []byte) {
		s, r := &sink{}, bytes.NewReader(record)
		if err := s.extract(r, &meter{ctx: t.Context()}); err == nil && record[len(record)-r.Len()-1] == 1 && s.intact != 1 {
			t.Error("a file that is marked valid was dropped without an error")
		}
	})
}

package axl

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/model/cucm"
	"muster/internal/outside"
)

// scriptedUDS answers with one status after the other, and always with the same body.
type scriptedUDS struct {
	statuses []int
	body     string
	paths    []string
	delay    time.Duration
}

func (s *scriptedUDS) RoundTrip(r *http.Request) (*http.Response, error) {
	s.paths = append(s.paths, r.URL.EscapedPath())
	if len(s.paths) > len(s.statuses) {
		return nil, io.ErrUnexpectedEOF
	}

	select {
	case <-time.After(s.delay):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}

	header := http.Header{"Location": {"/login"}}
	return &http.Response{StatusCode: s.statuses[len(s.paths)-1], Header: header, Body: io.NopCloser(strings.NewReader(s.body))}, nil
}

var udsOwner = cucm.Person{UUID: "ab12", UserID: "a/b;c?"}

const udsRecord = "<user><id>AB12</id><userName>a/b;c?</userName></user>"

func TestUDSAdmitsOnlyAfterAClearRefusal(t *testing.T) {
	const admitted, refused, unknown = outside.OK, outside.Refused, outside.Temporary
	for _, c := range []struct {
		what     string
		statuses []int
		body     string
		want     outside.Class
	}{
		{"strict", []int{200, 403, 403}, udsRecord, admitted},
		{"strict with 401", []int{200, 401, 403, 200}, udsRecord, admitted},
		{"the token expires between the requests", []int{200, 401, 401, 401}, udsRecord, refused},
		{"permissive", []int{200, 200}, udsRecord, refused},
		{"expired", []int{401}, udsRecord, refused},
		{"another user's", []int{403}, udsRecord, refused},
		{"a reused user ID", []int{200, 403}, strings.Replace(udsRecord, "AB12", "CD34", 1), refused},
		{"another name", []int{200, 403}, strings.Replace(udsRecord, "a/b", "A/b", 1), refused},
		{"a login page", []int{200, 403}, "<html/>", refused},
		{"a redirect", []int{302, 200, 403}, udsRecord, unknown},
		{"the second request is redirected", []int{200, 302, 403}, udsRecord, unknown},
		{"the second user is missing", []int{200, 404, 403, 403}, udsRecord, admitted},
		{"too many users are missing", []int{200, 404, 403, 404}, udsRecord, refused},
		{"permissive, with 403 for a deleted user", []int{200, 403, 200}, udsRecord, refused},
		{"permissive, with 401 for a deleted user", []int{200, 401, 200}, udsRecord, refused},
		{"overload at the second request", []int{200, 503}, udsRecord, unknown},
		{"no second answer", []int{200}, udsRecord, unknown},
	} {
		s, err := NewUDS(nil, "", func() *Manager { return nil }).session("cucm.test:8443", "token")
		if err != nil {
			t.Fatal(err)
		}
		server := &scriptedUDS{statuses: c.statuses, body: c.body}
		s.client.Transport = server

		err = s.verify(t.Context(), udsOwner, []cucm.Person{{UserID: "x"}, {UserID: "y"}, {UserID: "z"}})
		if outside.ClassOf(err) != c.want || server.paths[0] != "/cucm-uds/user/a%2Fb%3Bc%3F" {
			t.Errorf("%s: want %v, got %v after %v", c.what, c.want, err, server.paths)
		}
	}
}

var udsOthers = []cucm.Person{{UserID: "x"}, {UserID: "y"}}

func udsOf(a Account) *UDS {
	return NewUDS(nil, "", func() *Manager { return &Manager{account: func() Account { return a }} })
}

func TestUDSReasons(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for want, script := range map[string]*scriptedUDS{
			"<nil>": {statuses: []int{200, 401, 401, 200}, delay: 2500 * time.Millisecond},
			"cucm.test:8443: a request took longer than 6s": {statuses: []int{200}, delay: time.Minute},
			"404 instead of 401 or 403 for 2 of 2":          {statuses: []int{200, 404, 404}},
			"(another user's record): HTTP status 500":      {statuses: []int{200, 500}},
		} {
			script.body = udsRecord
			err := udsOf(Account{Servers: "cucm.test:8443"}).system.Do(t.Context(), func(ctx context.Context, server string) error {
				return udsSession{&http.Client{Transport: script}, server, "token"}.verify(ctx, udsOwner, udsOthers)
			})
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("want %s, got %v", want, err)
			}
		}
	})
}

func TestUDSWithoutTheOwnersRecord(t *testing.T) {
	t.Parallel()
	first, second := newStub(t), newStub(t)
	u := udsOf(Account{Servers: first.Listener.Addr().String() + "," + second.Listener.Addr().String(),
		Certificate: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: first.Certificate().Raw}))})

	missing := respond(http.StatusNotFound, "")
	first.failure.Store(&missing)
	second.failure.Store(&missing)
	err := u.CheckToken(t.Context(), "token", udsOwner, udsOthers)
	if state := u.system.Status().State; state != outside.Healthy || !strings.Contains(fmt.Sprint(err), "404 for the user's own") {
		t.Errorf("the state is %s after %v", state, err)
	}

	strict := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.EscapedPath() != userPath(udsOwner) {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = io.WriteString(w, udsRecord)
	})
	second.failure.Store(&strict)
	if err := u.CheckToken(t.Context(), "token", udsOwner, udsOthers); err != nil {
		t.Errorf("the second server has the record: %v", err)
	}
}

func FuzzJabberData(f *testing.F) {
	f.Add(udsRecord)
	f.Add("<a><SearchContext1>ou=a</SearchContext1><SearchContext2/></a>")
	f.Fuzz(func(t *testing.T, input string) {
		if bases := searchBases(input); len(bases) > len(searchBaseTags) || slices.Contains(bases, "") {
			t.Errorf("search bases %q", bases)
		}
		if isRecordOf([]byte(input), udsOwner) && isRecordOf([]byte(input), cucm.Person{UUID: "cd34", UserID: udsOwner.UserID}) {
			t.Error("one record stands for two users")
		}
	})
}

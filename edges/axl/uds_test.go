package axl

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"muster/internal/model/cucm"
	"muster/internal/outside"
)

// scriptedUDS answers with one status after the other, and always with the same body.
type scriptedUDS struct {
	statuses []int
	body     string
	paths    []string
}

func (s *scriptedUDS) RoundTrip(r *http.Request) (*http.Response, error) {
	s.paths = append(s.paths, r.URL.EscapedPath())
	if len(s.paths) > len(s.statuses) {
		return nil, io.ErrUnexpectedEOF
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

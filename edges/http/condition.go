package http

import (
	"context"
	nethttp "net/http"
	"strings"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
)

// What can be changed has an ETag that names its stored state. A change with If-Match counts only while that is so, on whichever
// node somebody else changes it (RFC 9110 section 13). The tag says nothing about what moves by itself, such as sessions.

// tagged are the paths that have one, with the row that it names.
var tagged = map[string]func(r *nethttp.Request, s fsm.Reader) fsm.Condition{
	"/admin/users/{user}":    userRow,
	"/admin/settings/{name}": settingRow,
	"/admin/groups/{name}":   groupRow,
}

// Tagged reports whether what is at a path of the interface has an ETag.
func Tagged(path string) bool { return tagged["/admin"+path] != nil }

func userRow(r *nethttp.Request, _ fsm.Reader) fsm.Condition {
	name := r.PathValue("user")
	if j, err := jid.Parse(name); err == nil {
		name = j.Bare().String()
	}
	return user.Table.Absent(name)
}

func groupRow(r *nethttp.Request, _ fsm.Reader) fsm.Condition {
	return cluster.GroupTable.Absent(r.PathValue("name"))
}

func settingRow(r *nethttp.Request, s fsm.Reader) fsm.Condition {
	n, _ := cluster.NodeByName(s, r.URL.Query().Get("node")) // none: the cluster's value
	return config.SettingTable.Absent(config.SettingKey(r.PathValue("name"), n.ID))
}

// unset is the tag of what has no row: a setting with its default.
const unset = "default"

func etag(c fsm.Condition) string {
	if c.Tag == "" {
		return `"` + unset + `"`
	}
	return `"` + c.Tag + `"`
}

type conditionKey struct{}

// ConditionOf returns what the caller demands of the state that is to be changed.
func ConditionOf(ctx context.Context) (fsm.Condition, bool) {
	c, ok := ctx.Value(conditionKey{}).(fsm.Condition)
	return c, ok
}

// WithCondition returns a context in which a change takes effect only while c holds.
func WithCondition(ctx context.Context, c fsm.Condition) context.Context {
	return context.WithValue(ctx, conditionKey{}, c)
}

// conditional reads a request's demands, and returns the request with them and the ETag of what it is about; "" if it has none.
func conditional(pattern string, r *nethttp.Request, s fsm.Reader) (*nethttp.Request, string, error) {
	method, path, _ := strings.Cut(pattern, " ")
	want, none := r.Header.Get("If-Match"), r.Header.Get("If-None-Match")
	row := tagged[path]
	if row == nil || s == nil {
		if want != "" && method != nethttp.MethodGet {
			return r, "", fault.New(fault.Stale, "admin.match", r.URL.Path, "this resource has no ETag: send the request without If-Match")
		}
		return r, "", nil
	}
	c := row(r, s).Current(s)
	tag := etag(c)
	switch {
	case method == nethttp.MethodGet, want == "" && none != "*":
		return r, tag, nil
	case none == "*" && c.Tag != "":
		return r, tag, fault.New(fault.Stale, "admin.match", r.URL.Path, "the resource already exists")
	case want != "" && want != "*" && !names(want, tag):
		return r, tag, fault.New(fault.Stale, "admin.match", r.URL.Path, "the resource was changed in the meantime: fetch it again for its new ETag")
	case want == "*" && c.Tag == "":
		return r, tag, fault.New(fault.Stale, "admin.match", r.URL.Path, "the resource does not exist")
	case want == "*":
		return r, tag, nil
	}
	return r.WithContext(WithCondition(r.Context(), c)), tag, nil
}

// names reports whether a list of ETags has one. A weak one never matches.
func names(list, tag string) bool {
	for one := range strings.SplitSeq(list, ",") {
		if strings.TrimSpace(one) == tag {
			return true
		}
	}
	return false
}

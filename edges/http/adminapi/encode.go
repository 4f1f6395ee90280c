package adminapi

import (
	"context"
	"fmt"
	"io"
	"muster/internal/operation"
	"net/url"
	"reflect"
	"strings"
)

// Run implements operation.Runner.
func (c *Client) Run(ctx context.Context, o operation.Operation, in, out any) error {
	if o.Route == "" {
		return c.Operate(ctx, o.Name, in, out)
	}
	method, path, body := encode(o.Route, in)
	return c.Call(ctx, method, path, body, out)
}

// Operate runs an operation that has no route of its own by its name. out may be nil.
func (c *Client) Operate(ctx context.Context, name string, in, out any) error {
	return c.Call(ctx, "POST", "/operations/"+name, in, out)
}

// Download is Run for an operation that produces a file; see Stream.
func (c *Client) Download(ctx context.Context, o operation.Operation, in any) (file io.ReadCloser, size int64, err error) {
	method, path, body := encode(o.Route, in)
	return c.Stream(ctx, method, path, body)
}

// encode builds a request as the tags of the input's fields declare. A number or duration is sent
// even if it is 0, so that the node refuses it instead of applying the default.
func encode(route string, in any) (method, path string, body any) {
	method, path, _ = strings.Cut(route, " ")
	query := url.Values{}
	for field, value := range reflect.Indirect(reflect.ValueOf(in)).Fields() {
		if name, ok := field.Tag.Lookup("path"); ok {
			path = strings.Replace(path, "{"+name+"}", url.PathEscape(value.String()), 1)
		} else if name, ok := field.Tag.Lookup("query"); ok && (value.CanInt() || !value.IsZero()) {
			query.Set(name, fmt.Sprint(value.Interface()))
		} else if _, ok := field.Tag.Lookup("body"); ok {
			body = value.Interface()
		}
	}
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	return method, path, body
}

package http

import (
	"context"
	nethttp "net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/silence"
)

const eventsEvery = 2 * time.Second // between polls of an operation that produces an event stream

// Admin returns the handler of the administrative socket and the REST API. Its routes are derived
// from the executor's operations. state provides ETags and may be nil.
func Admin(x *operation.Executor, state fsm.Reader) nethttp.Handler {
	mux := nethttp.NewServeMux()
	on := func(route string, serve func(nethttp.ResponseWriter, *nethttp.Request) error) {
		mux.HandleFunc(strings.Replace(route, " ", " /admin", 1), func(w nethttp.ResponseWriter, r *nethttp.Request) {
			if err := serve(w, r); err != nil {
				writeError(w, err)
			}
		})
	}
	on("POST /operations/{name}", unknownOperation)
	for _, o := range x.All() {
		e := endpoint{x, o, state}
		call, events := Routes(o)
		if call != "" {
			on(call, e.serve)
		}
		if events != "" {
			on(events, e.follow)
		}
	}
	return mux
}

// Routes returns the method and path that run an operation, and those that follow its events; "" for none.
func Routes(o operation.Operation) (call, events string) {
	if o.Custom {
		return o.Route, ""
	}
	if o.Event() != nil {
		events = "GET /operations/" + o.Name + "/events"
	}
	return "POST /operations/" + o.Name, events
}

func unknownOperation(_ nethttp.ResponseWriter, r *nethttp.Request) error {
	return fault.New(fault.NotFound, "admin.operation", r.PathValue("name"), "this node's release has no operation "+r.PathValue("name")+"; use the muster CLI of the same release as the node")
}

// endpoint presents one operation over HTTP.
type endpoint struct {
	x     *operation.Executor
	o     operation.Operation
	state fsm.Reader
}

func (e endpoint) input(r *nethttp.Request, to *Download) (any, error) {
	if !e.o.Custom {
		return e.o.Read(r.Body)
	}
	in := reflect.New(e.o.Input()).Interface()
	return in, decode(r, in, to)
}

func (e endpoint) serve(w nethttp.ResponseWriter, r *nethttp.Request) error {
	file := NewDownload(w)
	in, err := e.input(r, file)
	if err != nil {
		return e.x.Reject(r.Context(), e.o, r.URL.Path, err)
	}
	r, err = withConsent(r)
	if err != nil {
		return e.x.Reject(r.Context(), e.o, e.o.Subject(in), err)
	}
	if name, err := e.x.ResolveUser(r.PathValue("user")); err == nil && name != "" { // an ETag is that of the user's row
		r.SetPathValue("user", name)
	}
	r, tag, err := conditional(r.Pattern, r, e.state)
	if err != nil {
		return e.x.Reject(r.Context(), e.o, e.o.Subject(in), err)
	}
	if e.o.MediaType == operation.EventStream {
		return Follow(w, r, eventsEvery, func(ctx context.Context) ([]Event, error) {
			out, err := e.x.Do(ctx, e.o, in)
			if err != nil {
				return nil, err
			}
			return *out.(*[]Event), nil
		})
	}

	ctx, silent := silence.Watch(r.Context())
	out, err := e.x.Do(ctx, e.o, in)
	if names := silent.Names(); len(names) > 0 {
		w.Header().Set(silence.Header, strings.Join(names, ","))
	}
	if err != nil || e.o.MediaType == operation.OctetStream {
		return file.Finish(err)
	}
	if tag != "" && r.Method == nethttp.MethodGet {
		w.Header().Set("ETag", tag)
	}
	writeJSON(w, nethttp.StatusOK, out)
	return nil
}

// withConsent reads the query parameter confirm. With false, no permanent deletion is carried out, and the refusal
// describes it.
func withConsent(r *nethttp.Request) (*nethttp.Request, error) {
	text := r.URL.Query().Get("confirm")
	if text == "" {
		return r, nil
	}

	var confirmed bool
	if err := decodeQuery("confirm", text, "", &confirmed); err != nil {
		return r, err
	}

	consent := operation.AskFirst
	if confirmed {
		consent = operation.Confirmed
	}
	return r.WithContext(operation.WithConsent(r.Context(), consent)), nil
}

// follow streams an operation's events. Its input is in the query string.
func (e endpoint) follow(w nethttp.ResponseWriter, r *nethttp.Request) error {
	event, _, _ := strings.Cut(e.o.Name, ".")
	for name := range r.URL.Query() {
		if !slices.ContainsFunc(e.o.Fields(), func(f operation.Field) bool { return f.Name == name }) {
			return fault.New(fault.BadRequest, e.o.Name, name, "there is no field "+name+" in this operation; remove that query parameter")
		}
	}
	in, err := e.o.Fill(r.URL.Query())
	if err != nil {
		return err
	}
	f, err := e.x.Follow(r.Context(), e.o, in)
	if err != nil {
		return err
	}
	defer f.Close()
	return Tell(w, r, func(ctx context.Context, most time.Duration) (events []Event, err error) {
		news, err := f.Next(ctx, most)
		for _, n := range news {
			events = append(events, Event{Name: event, Data: n})
		}
		return events, err
	})
}

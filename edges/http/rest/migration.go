package rest

import (
	"encoding/json"
	"io"
	nethttp "net/http"
	"strconv"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/migrate"
	"muster/internal/operation"
)

const (
	migrationRoute = "POST " + Root + "migration"
	jsonLines      = "application/x-ndjson"

	progressEvery = time.Second
	stallTimeout  = time.Minute // for a client that neither sends nor reads
)

// migrationProgress is a line of the response. The last one has Done or Error.
type migrationProgress struct {
	Format  migrate.Format  `json:"format"`
	Percent int             `json:"percent"`
	Kinds   migrate.Report  `json:"kinds"`
	Done    bool            `json:"done,omitempty"`
	Error   *adminapi.Error `json:"error,omitempty"`
}

func describeMigration() object {
	op := describe("POST", "/migration", operation.Administrator,
		"Import another server's export: an ejabberd dump, an Openfire user export, an XEP-0227 file, or a ZIP archive of a Prosody data directory. "+
			"The response has a JSON line with the report so far every second; the last one has done or error.",
		[]query{{"dry_run", "boolean", "Report without writing."}, {"domain", "string", "Domain of the users of an Openfire export."}}, nil, nil, jsonLines)
	op["requestBody"] = object{"required": true, "content": object{"application/octet-stream": object{"schema": object{"type": "string", "format": "binary"}}}}
	return object{"post": op}
}

// migrate imports the request's body. The import stops when the client disconnects or its token ends.
func (a *API) migrate(w nethttp.ResponseWriter, r *nethttp.Request) {
	im, err := a.receive(w, r)
	if err != nil {
		refuse(w, err)
		return
	}
	defer im.Source.Close()
	ended := make(chan error, 1)
	go func() { ended <- im.Run(r.Context()) }()
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	w.Header().Set("Content-Type", jsonLines)
	rc := nethttp.NewResponseController(w)
	_ = rc.SetReadDeadline(time.Time{}) // its expiry would cancel the request
	line := migrationProgress{Format: im.Source.Format}
	for !line.Done && line.Error == nil {
		select {
		case err := <-ended:
			if err != nil && r.Context().Err() != nil {
				err = fault.New(fault.Unavailable, "user.import", "", "the import was interrupted because its API token was revoked or expired, or the node is stopping: repeat it to continue")
			}
			if line.Done = err == nil; err != nil {
				line.Error = &adminapi.Error{Code: fault.CodeOf(err).String(), Text: fault.Public(err)}
			}
		case <-tick.C:
		}
		if line.Kinds, line.Percent = im.Progress(); line.Done {
			line.Percent = 100
		}
		_ = rc.SetWriteDeadline(time.Now().Add(stallTimeout)) // without support the default stays
		_ = json.NewEncoder(w).Encode(line)                   // a lost client ends the request's context
		_ = rc.Flush()
	}
}

// receive checks the caller's role before it stores the upload.
func (a *API) receive(w nethttp.ResponseWriter, r *nethttp.Request) (*migrate.Import, error) {
	o, err := a.o.Executor.Lookup("user.import")
	if err != nil {
		return nil, err
	}
	if !operation.CallerOf(r.Context()).May(o.Role) {
		err := fault.New(fault.Forbidden, o.Name, r.URL.Path, "an import requires the role "+string(o.Role))
		_ = a.o.Executor.Reject(r.Context(), o, r.URL.Path, err) // it returns the same error
		return nil, err
	}
	im := &migrate.Import{Call: a.o.Executor.Call}
	for name, values := range r.URL.Query() { // a misspelled dry_run must not import
		if name == "dry_run" {
			im.DryRun, err = strconv.ParseBool(values[0])
		}
		if err != nil || name != "dry_run" && name != "domain" {
			return nil, fault.New(fault.BadRequest, o.Name, name, "the query parameters are dry_run (true or false) and domain")
		}
	}
	im.Domain = func() (string, error) {
		if domain := r.URL.Query().Get("domain"); domain != "" {
			return domain, nil
		} else if all := a.o.Executor.Domains(); len(all) == 1 {
			return all[0], nil
		}
		return "", fault.New(fault.BadRequest, o.Name, "domain", "an Openfire export names no domain, and the cluster has several: add the query parameter domain")
	}
	im.Source, err = migrate.Receive(upload{r.Body, nethttp.NewResponseController(w)}, a.o.Temp, "the upload")
	return im, err
}

// upload extends the connection's deadlines while data arrives.
type upload struct {
	io.Reader
	rc *nethttp.ResponseController
}

// Read implements io.Reader.
func (u upload) Read(p []byte) (int, error) {
	_ = u.rc.SetReadDeadline(time.Now().Add(stallTimeout)) // without support the default stays
	_ = u.rc.SetWriteDeadline(time.Now().Add(2 * stallTimeout))
	return u.Reader.Read(p)
}

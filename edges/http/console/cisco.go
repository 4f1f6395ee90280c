package console

import (
	"cmp"
	"crypto/rand"
	"io"
	nethttp "net/http"
	"net/url"
	"slices"
	"strings"

	"muster/internal/fault"
	"muster/internal/migrate/cisco"
	"muster/internal/storage/fileserver"
)

const (
	ciscoPage = Root + "cisco"

	// uploadCisco is the route of the exports, which may be as large as migrate.MaxUpload together.
	uploadCisco = "POST " + ciscoPage

	maxCiscoField = 16 << 10 // bytes; enough for an SSH private key
)

var ciscoFields = strings.Fields("databases password files hostkey sftppassword identity conference zone since encoding history")

func showCisco(q *request) error {
	if state := q.c.cisco.state(); state != nil {
		return q.page("ciscorun", state)
	}
	return showCiscoForm(q)
}

// showCiscoForm proposes the previous MUC domain and time zone, because others would import everything again.
func showCiscoForm(q *request) error {
	q.c.cisco.mu.Lock()
	previous := q.c.cisco.options
	q.c.cisco.mu.Unlock()
	if previous.TimeZone == "" {
		previous = cisco.Options{Conference: []string{"conference." + q.domain()}, TimeZone: "UTC"}
	}
	return q.page("cisco", map[string]any{"Conference": strings.Join(previous.Conference, " "), "Zone": previous.TimeZone, "History": previous.History, "Encodings": encodings})
}

// checkCisco takes the sources and starts a dry run.
func checkCisco(q *request) error {
	sources := &cisco.Sources{}
	err := q.receiveCisco(sources)
	if err == nil {
		err = q.connectSources(sources)
	}
	if err == nil {
		err = q.adoptSources(sources)
	}
	_ = q.c.o.Executor.Audit(q.Context(), "cisco.import-check", strings.Join(sources.Found, ", "), err) // logged there
	if err != nil {
		sources.Close()
		return q.again(showCiscoForm, err)
	}
	return q.leave(ciscoPage)
}

// receiveCisco reads the whole form even after a refused file, so that it is shown again with its entries.
func (q *request) receiveCisco(sources *cisco.Sources) (refusal error) {
	q.Body = io.NopCloser(&arriving{Reader: q.Body, rc: nethttp.NewResponseController(q.w)})
	parts, err := q.MultipartReader()
	q.PostForm = url.Values{}
	for err == nil {
		part, end := parts.NextPart()
		switch err = end; {
		case err != nil:
		case part.FormName() == "exports" && part.FileName() != "" && refusal == nil:
			refusal = sources.AddUpload(part, q.c.o.Temp, part.FileName())
		case slices.Contains(ciscoFields, part.FormName()):
			var value []byte
			value, err = io.ReadAll(io.LimitReader(part, maxCiscoField))
			q.PostForm.Set(part.FormName(), string(value))
		}
	}
	if sources.Encoding = q.PostForm.Get("encoding"); refusal == nil && err != io.EOF {
		return fault.New(fault.BadRequest, "cisco.import", "", q.texts.say("import.interrupted"))
	}
	return refusal
}

// connectSources accepts only remote sources: an administrator of the console must not be able to read the node's own files.
func (q *request) connectSources(sources *cisco.Sources) error {
	form := q.PostForm
	for address := range strings.FieldsSeq(form.Get("databases")) {
		if err := sources.AddRemoteDatabase(q.Context(), address, form.Get("password")); err != nil {
			return err
		}
	}
	if len(sources.Found) == 0 {
		return fault.New(fault.BadRequest, "cisco.import", "", q.texts.say("cisco.nosource"))
	}
	login := fileserver.Place{HostKeys: form.Get("hostkey"), Password: form.Get("sftppassword"), HostKeySetting: `"` + q.texts.say("cisco.hostkey") + `"`}
	if key := form.Get("identity"); key != "" {
		login.Identity = []byte(key)
	}
	for location := range strings.FieldsSeq(form.Get("files")) {
		if _, _, isURL := cisco.SplitFileRoot(location); !isURL {
			return fault.New(fault.BadRequest, "cisco.import", "", q.texts.say("cisco.onlysftp"))
		}
		if err := sources.AddFileServer(q.Context(), location, login); err != nil {
			return err
		}
	}
	return nil
}

func (q *request) adoptSources(sources *cisco.Sources) error {
	j, form := &q.c.cisco, q.PostForm
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.stop != nil {
		return fault.New(fault.Overloaded, "cisco.import", "", q.texts.say("migration.busy"))
	}
	j.discard()
	j.sources = sources
	j.options = cisco.Options{Conference: strings.Fields(form.Get("conference")), TimeZone: cmp.Or(strings.TrimSpace(form.Get("zone")), "UTC"), Since: strings.TrimSpace(form.Get("since")),
		History: form.Get("history")}
	err := j.start(q, rand.Text(), ciscoCheck, false)
	if err != nil {
		j.discard()
	}
	return err
}

// controlCisco handles the buttons of a run's page.
func controlCisco(q *request) error {
	if err := q.applyCiscoAction(q.PostFormValue("do")); err != nil {
		return q.again(showCisco, err)
	}
	return q.leave(ciscoPage)
}

func (q *request) applyCiscoAction(action string) error {
	j := &q.c.cisco
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.sources == nil || j.id != q.PostFormValue("id") || j.stop != nil && action != "stop" {
		return fault.New(fault.Stale, "cisco.import", "", q.texts.say("cisco.changed"))
	}
	switch action {
	case ciscoCheck, ciscoImport, ciscoCompare:
		return j.start(q, rand.Text(), action, q.PostFormValue("update") != "")
	case "stop":
		if j.stop != nil {
			j.stop()
		}
	case "users":
		j.acceptUsers()
	case "files":
		j.accepted.MissingFiles = true
	case "reset":
		j.accepted.FormerUsers = nil
	case "discard":
		j.discard()
	}
	return nil
}

func downloadCiscoReport(q *request) error {
	report, ok := q.c.cisco.openReport()
	if !ok {
		return fault.New(fault.NotFound, "cisco.import", "", q.texts.say("import.gone"))
	}
	q.w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	q.w.Header().Set("Content-Disposition", `attachment; filename="cisco-report.csv"`)
	if _, err := io.Copy(q.w, &arriving{Reader: report, rc: nethttp.NewResponseController(q.w)}); err != nil {
		_, _ = io.WriteString(q.w, "\nThis file is incomplete: download it again.\n") // fails if the browser has gone
	}
	return nil
}

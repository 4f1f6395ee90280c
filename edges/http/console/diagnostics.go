package console

import (
	"bytes"
	nethttp "net/http"
	"time"

	"muster/edges/http"
	"muster/edges/http/adminapi"
)

const (
	profileTime   = 10 * time.Second // of the optional CPU profile
	diagnosisTime = 3 * time.Minute  // to collect the bundle
)

func showDiagnostics(q *request) error { return q.page("diagnostics", nil) }

// downloadDiagnostics sends the archive that muster diagnose writes.
func downloadDiagnostics(q *request) error {
	var archive bytes.Buffer
	in := adminapi.Diagnose{To: &archive}
	if q.PostFormValue("profile") != "" {
		in.Profile = profileTime
	}
	_ = nethttp.NewResponseController(q.w).SetWriteDeadline(time.Now().Add(diagnosisTime)) // without support the default stays
	if _, err := execute(q, adminapi.OpClusterDiagnose, in); err != nil {
		return q.again(showDiagnostics, err)
	}
	q.w.Header().Set("Content-Disposition", `attachment; filename="muster-diagnostics-`+q.c.now().UTC().Format("20060102-150405")+`.zip"`)
	file := http.NewDownload(q.w)
	file.SetSize(int64(archive.Len()))
	_, err := archive.WriteTo(file)
	return file.Finish(err)
}

package console

import (
	"io"
	"strings"

	"muster/edges/http/adminapi"
	"muster/internal/operation"
	"muster/internal/security/certs"
)

type requestPage struct {
	Names             string // one per line
	KeyTypes, Subject []string
}

func showCertificateRequest(q *request) error {
	names, err := execute(q, adminapi.OpCertsNames, operation.None{})
	if err != nil {
		return err
	}
	return q.page("certificaterequest", requestPage{strings.Join(names, "\n"), certs.KeyTypes, []string{"organization", "unit", "locality", "state", "country"}})
}

func requestCertificate(q *request) error {
	field := q.PostFormValue
	names := strings.Fields(field("names"))
	out, err := execute(q, adminapi.OpCertsRequest, adminapi.Body[adminapi.CertificateRequest]{Body: adminapi.CertificateRequest{
		Names: names, Only: len(names) > 0, KeyType: field("key_type"),
		Organization: field("organization"), Unit: field("unit"), Locality: field("locality"), State: field("state"), Country: field("country")}})
	if err != nil {
		return q.again(showCertificateRequest, err)
	}
	q.w.Header().Set("Content-Type", "application/x-pem-file")
	q.w.Header().Set("Content-Disposition", `attachment; filename="muster.csr"`)
	_, _ = io.WriteString(q.w, out.CSR) // the browser reports a failed download
	return nil
}

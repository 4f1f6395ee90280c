package console

import (
	"net/url"

	"muster/internal/admin/ssoapi"
	"muster/internal/fault"
	"muster/internal/format/text"
	"muster/internal/operation"
)

// The setup steps on the page of the single sign-on integration.

const ssoPagePath = "integrations/sso"

func (q *request) ssoStatus() ssoapi.Status {
	status, _ := query(q, ssoapi.OpStatus) // the page's status section shows the error
	return status
}

func showSSOSetup(q *request) error {
	q.SetPathValue("integration", "sso")
	return showIntegration(q)
}

func downloadSPMetadata(q *request) error {
	metadata, err := query(q, ssoapi.OpMetadata)
	if err != nil {
		return q.again(showSSOSetup, err)
	}
	q.w.Header().Set("Content-Disposition", `attachment; filename="muster-sp-metadata.xml"`)
	return q.sendMetadata([]byte(metadata.Text))
}

func importIdPMetadata(q *request) error {
	name, file, err := q.uploaded("metadata")
	if err != nil {
		return err
	}
	document, err := text.Decode(file, "")
	if err != nil {
		err = fault.New(fault.BadRequest, "sso.import", name, q.texts.say("sso.nottext"))
	} else {
		_, err = execute(q, ssoapi.OpImport, ssoapi.Import{Metadata: document, URL: q.PostFormValue("url"), Keep: q.PostFormValue("keep") != ""})
	}
	if err != nil {
		return q.again(showSSOSetup, err)
	}
	return q.done(Root+ssoPagePath, "sso.imported")
}

// startTestLogin tests under the host name that the administrator uses.
func startTestLogin(q *request) error {
	test, err := query(q, ssoapi.OpTestLogin)
	if err != nil {
		return q.again(showSSOSetup, err)
	}
	u, err := url.Parse(test.URL)
	if err != nil {
		return err
	}
	return q.handOff(u.RequestURI())
}

func switchSSO(o operation.Declaration[operation.None, ssoapi.Done], done string) func(*request) error {
	return func(q *request) error {
		if _, err := query(q, o); err != nil {
			return q.again(showSSOSetup, err)
		}
		return q.done(Root+ssoPagePath, done)
	}
}

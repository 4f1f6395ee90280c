package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	edge "muster/edges/http"
	"muster/feature/operations/commands"
	"muster/internal/operation"
	"muster/router/stanza"
)

// verdict is how an interface answered.
type verdict string

const (
	succeeded verdict = "succeeded"
	forbidden verdict = "forbidden"
	errored   verdict = "failed"
)

// adminInterface sends an operation the way a user of the interface would.
type adminInterface struct {
	surface string // in the audit log
	offers  func(*actor, operation.Operation, accessCase) bool
	send    func(*accessRig, *actor, operation.Operation, accessCase) (verdict, string)
}

var adminInterfaces = []adminInterface{
	{"https", func(_ *actor, o operation.Operation, _ accessCase) bool { return !o.Custom || o.Route != "" }, (*accessRig).viaREST},
	{"web", func(_ *actor, o operation.Operation, c accessCase) bool { return !o.Custom || c.web != "" }, (*accessRig).viaConsole},
	{"xmpp", func(_ *actor, o operation.Operation, c accessCase) bool { return !o.Custom || c.xmpp != "" }, (*accessRig).viaXMPP},
	{"cli", func(a *actor, o operation.Operation, c accessCase) bool {
		return a.role == operation.Administrator && (!o.Custom || c.cli != "") // the socket has no other role
	}, (*accessRig).viaCLI},
}

func formValues(in object) url.Values {
	form := url.Values{}
	for name, v := range in {
		if list, ok := v.([]string); ok {
			form[name] = list
		} else {
			form.Set(name, fmt.Sprint(v))
		}
	}
	return form
}

func (r *accessRig) viaCLI(_ *actor, o operation.Operation, c accessCase) (verdict, string) {
	args := strings.Fields(c.cli)
	if c.cli == "" {
		group, verb := commandWords(o.Name)
		args = []string{group, verb}
		form := formValues(c.in)
		for _, f := range o.Fields() {
			for _, v := range form[f.Name] {
				switch flag := "--" + strings.ReplaceAll(f.Name, "_", "-"); {
				case f.Positional:
					args = append(args, v)
				case !f.Secret:
					args = append(args, flag+"="+v)
				case f.Optional:
					args = append(args, flag)
				}
			}
		}
	}
	var out, errs bytes.Buffer
	status := run(context.Background(), append([]string{"--data", r.config.Data}, args...), strings.NewReader(testSecret+"\n"), &out, &errs)
	if status == 0 || status == failedStatus || o.Name == "backup.check" || strings.HasPrefix(o.Name, "system.check") && !strings.HasPrefix(out.String(), "UNKNOWN") { // the exit status of a check is its finding
		return succeeded, out.String() + errs.String()
	}
	return errored, out.String() + errs.String()
}

func (r *accessRig) viaREST(a *actor, o operation.Operation, c accessCase) (verdict, string) {
	route, _ := edge.Routes(o)
	method, path, _ := strings.Cut(route, " ")
	var body any = c.in
	if o.Custom {
		query := url.Values{}
		for name, v := range c.in {
			if strings.Contains(path, "{"+name+"}") {
				path = strings.Replace(path, "{"+name+"}", url.PathEscape(v.(string)), 1)
			} else if name != "body" {
				query.Set(name, v.(string))
			}
		}
		path, body = path+"?"+query.Encode(), c.in["body"]
	}
	if c.asks {
		path = strings.TrimSuffix(path, "?") + "?confirm=false"
	}
	text, err := json.Marshal(body)
	r.check(err)
	req, err := http.NewRequest(method, "https://"+r.node.HTTPS()+"/api"+path, bytes.NewReader(text))
	r.check(err)
	if a.token != "" {
		req.Header.Set("Authorization", "Bearer "+a.token)
	}
	return r.verdictOf(r.https.RoundTrip(req))
}

func (r *accessRig) viaConsole(a *actor, o operation.Operation, c accessCase) (verdict, string) {
	return r.verdictOf(r.browse(a, consoleRequest(o, c)))
}

// confirmLoss is the query parameter of a console form, and the field of an ad-hoc command, that confirms a deletion.
const confirmLoss = "confirm-loss"

// consoleRequest returns the argument of browse, which always has a query.
func consoleRequest(o operation.Operation, c accessCase) string {
	request := cmp.Or(c.web, "POST do/"+o.Name+"?"+formValues(c.in).Encode())
	if !strings.Contains(request, "?") {
		request += "?"
	}
	if o.Loss != "" && !c.asks {
		request += "&" + confirmLoss + "=1"
	}
	return request
}

// browse sends "METHOD path?form" to the console. With the method UPLOAD, values that are paths are sent as files.
func (r *accessRig) browse(a *actor, request string) (*http.Response, error) {
	method, target, _ := strings.Cut(request, " ")
	path, query, _ := strings.Cut(target, "?")
	form, err := url.ParseQuery(query)
	r.check(err)
	base := "https://" + r.node.HTTPS() + "/console/"
	if form.Has(confirmLoss) {
		form.Del(confirmLoss)
		path += "?" + confirmLoss + "=1"
	}

	switch method {
	case "GET":
		return a.browser.Get(base + target)
	case "POST":
		return a.browser.PostForm(base+path, form)
	}
	var body bytes.Buffer
	parts := multipart.NewWriter(&body)
	for name := range form {
		content, err := os.ReadFile(form.Get(name))
		r.check(err)
		w, err := parts.CreateFormFile(name, filepath.Base(form.Get(name)))
		r.check(err)
		_, _ = w.Write(content) // a buffer takes all
	}
	r.check(parts.Close())
	return a.browser.Post(base+path, parts.FormDataContentType(), &body)
}

func (r *accessRig) verdictOf(resp *http.Response, err error) (verdict, string) {
	r.check(err)
	defer resp.Body.Close()
	var body []byte
	if resp.Header.Get("Content-Type") == operation.EventStream {
		body, err = bufio.NewReader(resp.Body).ReadBytes('\n')
	} else {
		body, err = io.ReadAll(resp.Body)
	}
	r.check(err)
	text := string(body)
	if _, main, ok := strings.Cut(text, "<main"); ok {
		text = html.UnescapeString(main)
	}
	switch {
	case resp.StatusCode == http.StatusForbidden, resp.StatusCode == http.StatusUnauthorized, strings.Contains(resp.Header.Get("Location"), "/login?"):
		return forbidden, text
	case resp.StatusCode >= 400:
		return errored, text
	}
	return succeeded, text
}

func (r *accessRig) viaXMPP(a *actor, o operation.Operation, c accessCase) (verdict, string) {
	node, form := commands.NSOperations+"#"+o.Name, formValues(c.in)
	if o.Loss != "" && !c.asks {
		form.Set(confirmLoss, "1")
	}
	if c.xmpp != "" {
		name, query, _ := strings.Cut(c.xmpp, "?")
		var err error
		form, err = url.ParseQuery(query)
		r.check(err)
		node = stanza.NSAdmin + "#" + name
	}
	p := r.iq(a.xmpp, "set", string(stanza.NewBuilder("").Open("command", stanza.NSCommands, "node", node).Bytes()))
	if payload, _ := p.Payload(); p.Type == stanza.TypeResult && p.Element(payload).Attr("status") == "executing" {
		b := stanza.NewBuilder("").Open("command", stanza.NSCommands, "node", node, "sessionid", p.Element(payload).Attr("sessionid")).Open("x", stanza.NSData, "type", "submit")
		for name := range form {
			b.Open("field", "", "var", name).TextElement("value", "", form.Get(name)).Close()
		}
		p = r.iq(a.xmpp, "set", string(b.Bytes()))
	}
	switch text := string(p.AppendTo(nil)); {
	case p.Type == stanza.TypeResult:
		return succeeded, text
	case strings.Contains(text, "<forbidden"):
		return forbidden, text
	default:
		return errored, text
	}
}

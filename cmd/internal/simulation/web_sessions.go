package simulation

import (
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/pquerna/otp/totp"
)

// webReply is an HTTP response. It is empty after a failure or an error status.
type webReply struct {
	status int
	header http.Header
	body   string
}

func (r webReply) ok() bool { return r.status != 0 }

// find returns the first group of a pattern in the body, or "".
func (r webReply) find(pattern string) string {
	if match := regexp.MustCompile(pattern).FindStringSubmatch(r.body); match != nil {
		return match[1]
	}
	return ""
}

func (r webReply) text(element string) string { return r.find("<" + element + ">([^<]*)") }

// web sends an HTTPS request, with header names and values in turn.
func (o operator) web(method, path, body string, fields ...string) webReply {
	header := http.Header{}
	for field := range slices.Chunk(fields, 2) {
		header.Set(field[0], field[1])
	}
	time.Sleep(localLag) // the previous request may have gone to another node
	response, content, err := o.w.request(o.c, method, "https://"+imDomain+httpsPort+path, body, header)
	if err != nil {
		o.w.notef("result: %v", err)
		return webReply{}
	}
	return webReply{response.StatusCode, response.Header, content}
}

func (o operator) postForm(path, cookie string, form url.Values) webReply {
	return o.web("POST", path, form.Encode(), "Content-Type", "application/x-www-form-urlencoded", "Cookie", cookie)
}

func (o operator) consoleLogin(c credentials) (cookie string) {
	reply := o.postForm("/console/login", "", url.Values{"name": {userJID(c.name)}, "password": {c.password}})
	cookie, _, _ = strings.Cut(reply.header.Get("Set-Cookie"), ";")
	return cookie
}

// enrollSecondFactor has a new user with a role enroll TOTP in the console.
func (o operator) enrollSecondFactor() bool {
	c := credentials{o.w.unique("reader"), o.w.unique("password-")}
	if !o.runRow("user.create", input{"jid": userJID(c.name), "password": c.password}) || !o.run("role.set", input{"user": userJID(c.name), "role": "reader"}) {
		return false
	}
	cookie := o.consoleLogin(c)
	page := o.web("GET", "/console/totp", "", "Cookie", cookie)
	code, err := totp.GenerateCode(page.find(`id="key"[^>]*>(\w+)`), time.Now())
	form := url.Values{"nonce": {page.find(`name="nonce" value="(\w+)"`)}, "password": {c.password}, "code": {code}}
	return page.status == http.StatusOK && err == nil && o.postForm("/console/totp", cookie, form).status == http.StatusSeeOther
}

func (o operator) consoleSession(c credentials) func() bool {
	if cookie := o.consoleLogin(c); cookie == "" || !o.postForm("/console/logout", cookie, nil).ok() {
		return nil
	}
	cookie := o.consoleLogin(c)
	return func() bool { return o.web("GET", "/console/totp", "", "Cookie", cookie).status == http.StatusOK } // every role has this page
}

// jabberSession logs in to the EPAS service, and stores a contact and a property there.
func (o operator) jabberSession(c credentials) func() bool {
	key := ""
	epas := func(body string) webReply {
		return o.web("POST", "/EPASSoap/service/v80", "<e:Envelope xmlns:e='http://www.w3.org/2003/05/soap-envelope' xmlns='urn:cisco:epas:soap'>"+
			"<e:Header><session-key>"+key+"</session-key></e:Header><e:Body>"+body+"</e:Body></e:Envelope>")
	}
	logIn := func() bool {
		key = epas("<login force='true'><username>" + userJID(c.name) + "</username><password>" + c.password + "</password></login>").text("session-key")
		return key != ""
	}
	answers := func(body, expected string) bool { return strings.Contains(epas(body).body, expected) }
	if o.set("jabber.enabled", "true") && logIn() &&
		answers("<add-non-presence-aware-contact><contact><display-name>Taxi</display-name></contact></add-non-presence-aware-contact>", " id=") &&
		answers("<set-user-config><property name='Phone.Mode'>deskphone</property></set-user-config>", `status-code="0"`) &&
		answers("<logout/>", "<success") && logIn() {
		return func() bool { return answers("<get-onetime-password/>", "<password>") }
	}
	return nil
}

// pwsSession has a new application of the Presence Web Service log in for a user, and subscribe to all five JIDs.
// Its endpoint is down.
func (o operator) pwsSession(c credentials) func() bool {
	var created struct{ Application, Password string }
	if !o.set("pws.enabled", "true") || !o.set("pws.callback_networks", workstation) ||
		!o.query("application.create", input{"application": o.w.unique("crm")}, &created) {
		return nil
	}
	rest := func(method, path, key, body string) webReply {
		return o.web(method, "/presence-service"+path, body, "Presence-Session-Key", key, "Presence-Expiry", "3600")
	}
	application := rest("POST", "/users/"+created.Application+"/sessions", "", "<session><password>"+created.Password+"</password></session>").text("sessionKey")
	user := "/users/" + userJID(c.name)
	logIn := func() string { return rest("POST", user+"/sessions", application, "").text("sessionKey") }
	if application == "" || !rest("DELETE", user+"/session", logIn(), "").ok() {
		return nil
	}
	key, contacts := logIn(), ""
	for _, name := range aName.values {
		contacts += "<contact contactURI='" + userJID(name) + "'/>"
	}
	endpoint := rest("POST", "/endpoints", application, "<endpoint><url>http://"+workstation+":8080/</url></endpoint>").header.Get("Location")
	if !rest("POST", user+"/subscriptions", key, "<subscription><contactsList>"+contacts+"</contactsList>"+
		"<subscriptionType>PRESENCE_NOTIFICATION</subscriptionType><endPointID>"+path.Base(endpoint)+"</endPointID></subscription>").ok() {
		return nil
	}
	return func() bool { return rest("GET", user+"/presence/basic", key, "").ok() }
}

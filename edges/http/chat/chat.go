// Package chat serves the web chat, a browser client that connects with XMPP over WebSocket like any other client.
//
// Callers: cmd/internal/node creates it and serves its routes. Invariants: the package holds no user data or sessions,
// because all content arrives over the user's own XMPP stream; pages load resources only from cluster nodes, run no
// inline scripts, and cannot interpret text as markup.
package chat

import (
	"bytes"
	"html/template"
	"math"
	nethttp "net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"muster/edges"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/network/netlist"
	"muster/router"
)

// Root is the path below which the chat is.
const Root = "/chat/"

var (
	setNotice = config.String("chat.notice", "", nil, config.Cluster,
		"Login banner shown below the web chat login form. Its first line is the heading. Empty: no banner.")
	setPreview = config.Bool("chat.notify_text", false, config.Cluster,
		"Include the message text in web chat browser notifications, where bystanders may see it, and in emails about missed messages. Off: show only the sender.")
	setShared = config.String("chat.shared_networks", "", checkNetworks, config.Cluster,
		"IP addresses or CIDR networks of shared computers, on which the web chat does not offer to stay logged in. Empty: none.").List(config.Commas)
	setIdle = config.Duration("chat.idle_timeout", 0, 0, 7*24*time.Hour, config.Cluster,
		"Time without input after which the web chat logs its user out, with a warning before. Applies on chat.shared_networks, or everywhere if that is empty. 0: never.")
)

func checkNetworks(text string) error {
	_, err := netlist.Parse(text)
	return err
}

// Options are what a chat works with.
type Options struct {
	State       fsm.Reader
	Release     string
	PeerDomains func() []string // returns the IM domains of peer clusters, whose users are not external; nil: none
	SSO         func() bool     // reports whether SAML single sign-on is enabled; nil: never
	SSOOnly     func() bool     // reports whether password logins are refused; nil: never
}

// Chat serves the page and its files.
type Chat struct {
	o      Options
	shared netlist.Matcher
}

// New returns a chat.
func New(o Options) *Chat { return &Chat{o: o} }

// Routes returns all that the chat answers.
func (c *Chat) Routes() []edges.Route {
	return []edges.Route{
		{Pattern: "GET /chat", Handler: nethttp.RedirectHandler(Root, nethttp.StatusSeeOther)},
		{Pattern: "GET " + Root + "{$}", Handler: nethttp.HandlerFunc(c.page)},
		{Pattern: "GET " + Root + "version", Handler: nethttp.HandlerFunc(c.serveVersion)},
		{Pattern: "GET " + Root + "qr-code.svg", Handler: nethttp.HandlerFunc(serveQRCode)},
		{Pattern: "GET " + Root + "{version}/{file}", Handler: nethttp.HandlerFunc(serveFile)},
	}
}

// page is what the page learns before anybody has logged in.
type page struct {
	Files   string // the folder of the files
	Release string
	Domains string // separated by spaces
	Peers   string // IM domains of peer clusters, likewise
	Nodes   string // host and port of the nodes' HTTPS, likewise
	Socket  string // where the setting web.address has clients connect; "" for the nodes
	Store   string // hosts in upload URLs, separated by spaces
	Preview bool
	WebPush bool
	Email   bool // users get email about missed messages
	SSO     bool
	SSOOnly bool
	Heading string
	Notice  []string

	Shared      bool // the browser is on chat.shared_networks
	IdleSeconds int  // after which it logs out; 0: never
	AutoApprove bool // users see each other's presence without a subscription
}

func (c *Chat) page(w nethttp.ResponseWriter, r *nethttp.Request) {
	nodes := c.nodes()
	socket, _, _ := config.Effective(c.o.State, "web.address", 0)
	p := page{Files: Root + version(), Release: c.o.Release, Domains: strings.Join(config.Domains(c.o.State), " "),
		Nodes: strings.Join(nodes, " "), Socket: socket, Preview: setPreview.Get(c.o.State, 0), SSO: c.o.SSO != nil && c.o.SSO()}
	if c.o.PeerDomains != nil {
		p.Peers = strings.Join(c.o.PeerDomains(), " ")
	}
	p.Email, p.WebPush = c.isOn("chat.email"), c.isOn("push.web")
	p.AutoApprove = c.isOn("presence.auto_approve")
	p.Shared, p.IdleSeconds = c.sharedComputer(r)
	p.SSOOnly = c.o.SSOOnly != nil && c.o.SSOOnly()
	p.Store = strings.Join(c.fileHosts(), " ")
	if text := strings.TrimSpace(setNotice.Get(c.o.State, 0)); text != "" {
		lines := strings.Split(strings.ReplaceAll(text, "\r\n", "\n"), "\n")
		p.Heading, p.Notice = lines[0], lines[1:]
	}
	var out bytes.Buffer
	if err := document.Execute(&out, p); err != nil {
		nethttp.Error(w, "the web chat page could not be rendered", nethttp.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", policy(nodes, socket))
	w.Header().Set("Permissions-Policy", "camera=(self), microphone=(self), display-capture=(self)")
	w.Header().Set("Referrer-Policy", "no-referrer")
	w.Header().Set("Cross-Origin-Opener-Policy", "same-origin")
	_, _ = w.Write(out.Bytes()) // the browser went away: nobody is left to tell
}

// sharedComputer returns whether a request comes from a shared computer, and the idle timeout that applies to it.
func (c *Chat) sharedComputer(r *nethttp.Request) (shared bool, idleSeconds int) {
	networks := setShared.Get(c.o.State, 0)
	client, _ := netip.ParseAddrPort(r.RemoteAddr) // an invalid one is in no network
	shared = c.shared.Contains(networks, client.Addr())

	if shared || networks == "" {
		idleSeconds = int(math.Ceil(setIdle.Get(c.o.State, 0).Seconds()))
	}
	return shared, idleSeconds
}

// isOn reads a switch that a feature declares.
func (c *Chat) isOn(setting string) bool {
	value, _, _ := config.Effective(c.o.State, setting, 0)
	return value == "true"
}

// fileHosts returns the hosts that upload URLs can have besides the IM domains and the nodes' HTTPS addresses.
func (c *Chat) fileHosts() (hosts []string) {
	add := func(address string) {
		if u, err := url.Parse(address); err == nil && u.Host != "" {
			hosts = append(hosts, u.Hostname())
		}
	}
	address, _, _ := config.Effective(c.o.State, "files.address", 0)
	add(address)
	for _, n := range cluster.Nodes(c.o.State) {
		if public := router.PublicAddr(n, "https"); public != n.Addrs["https"] {
			add("https://" + public)
		}
	}
	return hosts
}

// nodes returns where the nodes take browsers; those that are up come first.
func (c *Chat) nodes() []string {
	var up, down []string
	for _, n := range cluster.Nodes(c.o.State) {
		switch address := n.Addrs["https"]; {
		case !isHost(address):
		case n.Up:
			up = append(up, address)
		default:
			down = append(down, address)
		}
	}
	return slices.Concat(up, down)
}

// isHost reports whether a word can stand in a policy without ending a part of it.
func isHost(text string) bool { return text != "" && !strings.ContainsAny(text, " ;,'\"\t\r\n") }

// policy lets the page load from the cluster alone, and take text for markup nowhere but in its XML parser.
func policy(nodes []string, socket string) string {
	connect, media := []string{"'self'"}, []string{"'self'"}
	for _, n := range nodes {
		connect = append(connect, "wss://"+n, "https://"+n)
		media = append(media, "https://"+n)
	}
	if isHost(socket) {
		connect = append(connect, socket)
	}
	from := strings.Join(media, " ")
	return "default-src 'none'; script-src 'self'; style-src 'self'; img-src " + from + " blob:; media-src " + from + " blob:; connect-src " + strings.Join(connect, " ") +
		"; manifest-src 'self'; worker-src 'self'; require-trusted-types-for 'script'; trusted-types muster-xml; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
}

var document = template.Must(template.New("page.html").ParseFS(pageFile, "page.html"))

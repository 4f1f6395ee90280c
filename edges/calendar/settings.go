package calendar

import (
	"errors"
	"net"
	"net/url"
	"strings"

	"muster/fsm/config"
)

// The kinds of calendar servers.
const (
	off          = "off"
	exchangeKind = "exchange"
	microsoft365 = "microsoft365"
	icalendar    = "icalendar"
)

// The settings of the calendar server. Their checks are simple and our own: every node applies them to the same entry.
var (
	setKind = config.Enum("calendar.kind", off, []string{off, exchangeKind, microsoft365, icalendar}, config.Cluster,
		"Calendar source for meeting presence: Exchange (EWS), Microsoft 365 (Graph) or published iCalendar free/busy data. off: calendars are not read.")
	setServers = config.String("calendar.servers", "", checkServers, config.Cluster,
		"Exchange servers in order of preference, such as mail.example.com or https://mail.example.com:444/EWS/Exchange.asmx. For microsoft365: the Graph host (empty: graph.microsoft.com).").List(config.Commas)
	setUser = config.String("calendar.user", "", nil, config.Cluster,
		"Service account that reads free/busy data: EXAMPLE\\muster or muster@example.com. For microsoft365: the application (client) ID. Set the password or client secret with muster secret set calendar.")
	setCertificate = config.Certificates("calendar.certificate",
		"Calendar server certificate or its CA certificate (PEM), for verifying the server. Empty: use tls.trusted_cas and the system's CAs.")
	setTenant = config.String("calendar.tenant", "", checkTenant, config.Cluster,
		"Microsoft 365 tenant: its directory ID or a domain such as example.onmicrosoft.com. Required if calendar.kind is microsoft365.")
	setLogin = config.String("calendar.login", "login.microsoftonline.com", checkServers, config.Cluster,
		"Host that issues OAuth tokens for Microsoft 365. Change it only for a national cloud.")
	setURL = config.String("calendar.url", "", checkURL, config.Cluster,
		"URL template for iCalendar free/busy data. {user}, {domain} and {mailbox} are taken from the mailbox address: https://dav.example.com/freebusy/{user}.ifb. Required if calendar.kind is icalendar.")
)

const maxServers = 16

var errServers = errors.New("must be names of servers, such as mail.example.com or https://mail.example.com/EWS/Exchange.asmx, separated by commas")

// parseServers reads addresses of servers. One without a path has the given one.
func parseServers(text, path string) (all []*url.URL, err error) {
	for _, part := range strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(", \n\r\t", r) }) {
		if !strings.Contains(part, "://") {
			part = "https://" + part
		}
		u, err := url.Parse(part)
		if err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
			return nil, errServers
		}
		if strings.Trim(u.Path, "/") == "" {
			u.Path = path
		}
		all = append(all, u)
	}
	if len(all) > maxServers {
		return nil, errors.New("more than 16 servers")
	}
	return all, nil
}

// hostPort returns where to connect for an address.
func hostPort(u *url.URL) string {
	port := u.Port()
	if port == "" {
		port = "443"
	}
	return net.JoinHostPort(u.Hostname(), port)
}

func checkServers(text string) error {
	_, err := parseServers(text, "")
	return err
}

func checkTenant(text string) error {
	if strings.Trim(strings.ToLower(text), "abcdefghijklmnopqrstuvwxyz0123456789.-") != "" {
		return errors.New("must be the directory's ID, or a domain such as example.onmicrosoft.com")
	}
	return nil
}

// placeFor puts a mailbox's address into a pattern of addresses.
func placeFor(pattern, mailbox string) string {
	user, domain, _ := strings.Cut(mailbox, "@")
	return strings.NewReplacer("{user}", url.PathEscape(user), "{domain}", url.PathEscape(domain), "{mailbox}", url.PathEscape(mailbox)).Replace(pattern)
}

func checkURL(text string) error {
	if text == "" {
		return nil
	}
	u, err := url.Parse(placeFor(text, "u@example.com"))
	if err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil || placeFor(text, "u@example.com") == text || strings.Contains(strings.SplitN(strings.TrimPrefix(text, "https://"), "/", 2)[0], "{") {
		return errors.New("must begin with https://, name a server, and hold {user} or {mailbox} after it, such as https://dav.example.com/freebusy/{user}.ifb")
	}
	return nil
}

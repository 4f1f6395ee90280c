package xmpp

import (
	"encoding/json"
	"encoding/xml"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"

	"muster/fsm/cluster"
	"muster/fsm/config"
)

// The settings of clients in browsers.
var (
	setOrigins = config.String("web.origins", "", checkOrigins, config.Cluster,
		"Additional web origins allowed to connect over WebSocket or BOSH, such as https://chat.example.com, or * for all. The public name, the IM domains and the nodes are always allowed. Empty: no others.").List(config.Commas)
	setWebAddress = config.String("web.address", "", checkWebAddress, config.Cluster,
		"WebSocket URL advertised to XMPP clients: wss://chat.example.com/xmpp-websocket. Empty: the URL of the node that receives the client's discovery request. The default follows cluster.public_name.")
	setBoshAddress = config.String("web.bosh_address", "", checkBoshAddress, config.Cluster,
		"BOSH URL advertised to XMPP clients: https://chat.example.com/http-bind. Empty: the URL of the node that receives the client's discovery request. The default follows cluster.public_name.")
)

func checkOrigins(text string) error {
	for origin := range strings.SplitSeq(text, ",") {
		if origin = strings.TrimSpace(origin); origin == "" || origin == "*" {
			continue
		}
		if u, err := url.Parse(origin); err != nil || u.Scheme == "" || u.Host == "" || u.Path+u.RawQuery+u.Fragment != "" || u.User != nil {
			return errors.New("must be web sites such as https://chat.example.com, without a path, or *")
		}
	}
	return nil
}

func checkWebAddress(text string) error {
	if u, err := url.Parse(text); text != "" && (err != nil || u.Scheme != "wss" || u.Host == "") {
		return errors.New("must begin with wss:// and a host") // XEP-0156 section 2.2
	}
	return nil
}

func checkBoshAddress(text string) error {
	if u, err := url.Parse(text); text != "" && (err != nil || u.Scheme != "https" || u.Host == "") {
		return errors.New("must begin with https:// and a host")
	}
	return nil
}

// welcomes reports whether a page of that origin may connect to the host that it asked for. A client that is no browser has
// no origin. Logging in takes a password all the same: the rule keeps strangers' pages from trying some from people's own addresses.
func (s *Server) welcomes(origin, host string) bool {
	if origin == "" {
		return true
	}
	for one := range strings.SplitSeq(s.o.Live.String(setOrigins), ",") {
		if one = strings.TrimSpace(one); one == "*" || one != "" && strings.EqualFold(one, origin) {
			return true
		}
	}
	u, err := url.Parse(origin)
	if err != nil || u.Scheme != "https" || u.Host == "" {
		return false
	}
	name := strings.ToLower(u.Hostname())
	return strings.EqualFold(u.Host, host) || config.IsDomain(s.o.State, name) || s.isNode(name) || name == config.PublicHost(s.o.State)
}

// isNode reports whether the nodes reach one of them by that host name.
func (s *Server) isNode(name string) bool {
	for _, n := range cluster.Nodes(s.o.State) {
		if hostOf(n.ClusterAddr) == name {
			return true
		}
		for _, address := range n.Addrs { // order: any will do
			if hostOf(address) == name {
				return true
			}
		}
	}
	return false
}

func hostOf(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return ""
	}
	return strings.ToLower(host)
}

// The forms of the list of other ways to connect (XEP-0156 section 2).
const (
	hostMetaPath     = "/.well-known/host-meta"
	hostMetaJSONPath = "/.well-known/host-meta.json"
)

const (
	relWebSocket = "urn:xmpp:alt-connections:websocket"
	relBosh      = "urn:xmpp:alt-connections:xbosh"
)

type hostMetaDoc struct {
	XMLName xml.Name   `xml:"http://docs.oasis-open.org/ns/xri/xrd-1.0 XRD" json:"-"`
	Links   []hostLink `xml:"Link" json:"links"`
}

type hostLink struct {
	Rel  string `xml:"rel,attr" json:"rel"`
	Href string `xml:"href,attr" json:"href"`
}

// hostMeta tells clients where to connect over WebSocket and BOSH. Pages of every site may read it.
func (s *Server) hostMeta(w http.ResponseWriter, r *http.Request) {
	address := s.o.Live.String(setWebAddress)
	if address == "" {
		address = "wss://" + r.Host + webPath
	}
	bosh := s.o.Live.String(setBoshAddress)
	if bosh == "" {
		bosh = "https://" + r.Host + boshPaths[0]
	}
	meta := hostMetaDoc{Links: []hostLink{{relWebSocket, address}, {relBosh, bosh}}}
	w.Header().Set("Access-Control-Allow-Origin", "*")
	if r.URL.Path == hostMetaJSONPath {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(meta) // the client went away: nobody is left to tell
		return
	}
	w.Header().Set("Content-Type", "application/xrd+xml")
	_, _ = w.Write([]byte(xml.Header))
	_ = xml.NewEncoder(w).Encode(meta)
}

package config

import (
	"errors"
	"regexp"
	"strconv"
	"strings"

	"muster/fsm"
)

// PublicName is the host name, with an optional port, at which users reach the cluster.
var PublicName = String("cluster.public_name", "", checkPublicName, Cluster,
	"Host name that points to all nodes or their load balancer, with the HTTPS port unless it is 443: chat.example.com:8443. It is the default host of chat.address, files.address, web.address, web.bosh_address and sso.urls, and is included in the DNS records and certificate requests. Empty: links name a single node.")

var publicNamePattern = regexp.MustCompile(`^(?i:[a-z0-9][a-z0-9-]{0,62}\.)*(?i:[a-z][a-z0-9-]{0,62})(?::([1-9][0-9]{0,4}))?$`)

func checkPublicName(text string) error {
	if text == "" {
		return nil
	}

	match := publicNamePattern.FindStringSubmatch(text)
	if match == nil {
		return errors.New("must be a DNS name with an optional port, such as chat.example.com:8443, without https:// or a path")
	}
	if _, err := strconv.ParseUint(match[1], 10, 16); match[1] != "" && err != nil {
		return errors.New("must have a port from 1 to 65535")
	}
	return nil
}

// publicURLs lists the settings whose default is a URL at the public name.
var publicURLs = []struct{ name, scheme, path string }{
	{"chat.address", "https://", ""},
	{"files.address", "https://", ""},
	{"sso.urls", "https://", ""},
	{"web.address", "wss://", "/xmpp-websocket"},
	{"web.bosh_address", "https://", "/http-bind"},
}

// publicURL returns the default that the public name gives to a setting.
func publicURL(r fsm.Reader, name string) (string, bool) {
	for _, u := range publicURLs {
		if u.name != name {
			continue
		}

		stored := SettingTable.Value(r, SettingKey("cluster.public_name", 0))
		host := strings.TrimSuffix(strings.ToLower(stored), ":443")
		return u.scheme + host + u.path, host != ""
	}
	return "", false
}

// PublicHost returns the public name in lower case and without its port; "" if there is none.
func PublicHost(r fsm.Reader) string {
	host, _, _ := strings.Cut(PublicName.Get(r, 0), ":")
	return strings.ToLower(host)
}

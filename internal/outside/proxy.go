package outside

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
)

// ProxyName is the name of the system that tracks the proxy.
const ProxyName = "proxy"

// Proxy is the outbound HTTP proxy's configuration.
type Proxy struct {
	URL            string // see CheckProxyURL; "": connect directly
	User, Password string // for Basic authentication
	Bypass         string // see CheckBypass
}

// CheckProxyURL accepts "" and http://HOST:PORT.
func CheckProxyURL(text string) error {
	if text == "" {
		return nil
	}
	_, err := proxyAddress(text)
	return err
}

// proxyAddress returns HOST:PORT. It validates a replicated setting, so it avoids net/url, whose rules vary between Go releases.
func proxyAddress(text string) (string, error) {
	if strings.Contains(text, "@") {
		return "", errors.New("must not contain credentials: set outbound.proxy_user, and the password with muster integration proxy-password")
	}
	address, isHTTP := strings.CutPrefix(strings.TrimSuffix(text, "/"), "http://")
	host, port, err := net.SplitHostPort(address)
	if !isHTTP || err != nil || !validHost(host) || !validPort(port) {
		return "", errors.New("must have the form http://HOST:PORT, such as http://proxy.example.com:3128")
	}
	return address, nil
}

func validHost(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Zone() == ""
	}
	return host != "" && strings.Trim(strings.ToLower(host), "abcdefghijklmnopqrstuvwxyz0123456789-_.") == ""
}

func validPort(port string) bool {
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0
}

// CheckBypass accepts a list, separated by commas or spaces, of domains (which include their
// subdomains), IP addresses and CIDR ranges. A domain or an address may have a port.
func CheckBypass(list string) error {
	_, err := bypassed(list, "", "")
	return err
}

// bypassed reports whether the list matches a destination. Host names are not resolved.
func bypassed(list, host, port string) (match bool, err error) {
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	ip, _ := netip.ParseAddr(host)
	ip = ip.Unmap()
	for item := range strings.FieldsSeq(strings.ReplaceAll(strings.ToLower(list), ",", " ")) {
		if network, err := netip.ParsePrefix(item); err == nil {
			match = match || network.Contains(ip)
			continue
		}
		name, only, err := net.SplitHostPort(item)
		if err != nil {
			name, only = strings.Trim(item, "[]"), ""
		}
		name = strings.Trim(strings.TrimPrefix(name, "*."), ".")
		if !validHost(name) || err == nil && !validPort(only) {
			return false, fmt.Errorf("%q is not a domain, an IP address or a CIDR range", item)
		}
		if only != "" && only != port {
			continue
		}
		if listed, err := netip.ParseAddr(name); err == nil {
			match = match || listed.Unmap() == ip
		} else {
			match = match || host == name || !ip.IsValid() && strings.HasSuffix(host, "."+name)
		}
	}
	return match, nil
}

// route returns the proxy for a destination; nil for a direct connection.
func (p Proxy) route(to *url.URL) *url.URL {
	address, err := proxyAddress(p.URL)
	if err != nil {
		return nil
	}
	port := to.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[to.Scheme]
	}
	if direct, _ := bypassed(p.Bypass, to.Hostname(), port); direct {
		return nil
	}
	via := &url.URL{Scheme: "http", Host: address}
	if p.User != "" && p.Password != "" {
		via.User = url.UserPassword(p.User, p.Password)
	}
	return via
}

func (h *Hub) proxyConfig() Config {
	p := h.o.Proxy()
	address, err := proxyAddress(p.URL)
	if err != nil {
		return Config{}
	}
	c := Config{Servers: []string{address}, Credentials: p.User + "\x00" + p.Password}
	if p.User == "" || p.Password == "" { // no account can be locked, so another proxy is tried at once
		c.Credentials += address
	}
	return c
}

// Via returns the HOST:PORT of the proxy through which a URL is reached; "" for a direct connection.
// A connection test skips its own DNS, TCP and TLS steps for a proxied server.
func (h *Hub) Via(to *url.URL) string {
	if h != nil {
		if via := h.o.Proxy().route(to); via != nil {
			return via.Host
		}
	}
	return ""
}

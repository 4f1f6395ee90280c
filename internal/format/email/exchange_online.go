package email

import (
	"net/url"
	"slices"
	"strings"
)

// IsExchangeOnline reports whether a host, with or without a port, is where Exchange Online's mailboxes submit email.
// Each of them may send to 10,000 recipients a day.
func IsExchangeOnline(address string) bool {
	host, _, _ := strings.Cut(strings.ToLower(address), ":")
	domains := []string{".office365.com", ".office365.us", ".office.com", ".partner.outlook.cn"}
	return host == "smtp-mail.outlook.com" || slices.ContainsFunc(domains, func(domain string) bool { return strings.HasSuffix(host, domain) })
}

// exchangeScope returns Exchange Online's OAuth scope in the national cloud of a token endpoint.
func exchangeScope(tokenURL string) string {
	var host string
	if u, err := url.Parse(tokenURL); err == nil {
		host = strings.ToLower(u.Hostname())
	}

	switch host {
	case "login.microsoftonline.us":
		return "https://outlook.office365.us/.default"
	case "login.chinacloudapi.cn", "login.partner.microsoftonline.cn":
		return "https://partner.outlook.cn/.default"
	}
	return "https://outlook.office365.com/.default"
}

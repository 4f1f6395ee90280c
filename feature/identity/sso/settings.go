package sso

import (
	"errors"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"muster/feature/identity/sso/state"
	"muster/fsm/config"
	"muster/internal/operation"
)

var (
	setURLs = config.String("sso.urls", "", checkBaseURLs, config.Cluster,
		"Further base URLs at which browsers reach the cluster, such as a load balancer's: https://chat.example.com. Each gets a SAML ACS URL. Empty: only the nodes' HTTPS addresses. The default follows cluster.public_name.").List(config.Spaces)
	setEntityID = config.String("sso.entity_id", "", nil, config.Cluster,
		"SAML entity ID of the cluster, which assertions must have as their audience. Empty: a generated URN.")
	setUserAttribute = config.String("sso.user_attribute", "uid", nil, config.Cluster,
		"SAML attribute (Name or FriendlyName) that holds the user name or JID. NameID or empty: the subject's NameID.")
	setRoleAttribute = config.String("sso.role_attribute", "", nil, config.Cluster,
		"SAML attribute that lists the user's groups, from which the console role is mapped. Empty: only roles assigned in Muster apply.")
	setDomain = config.String("sso.domain", "", nil, config.Cluster,
		"IM domain that is assumed when the user name in a SAML assertion or OpenID Connect token has no domain. Empty: the cluster's IM domain, if it has only one.").Domains()
	setSuffixes = config.String("sso.upn_suffixes", "", nil, config.Cluster,
		"UPN or email suffixes, such as corp.example.com, that are replaced by sso.domain when a login name is mapped to an account. Empty: only IM domains are accepted as suffixes.").List(config.Spaces)
	setLifetime = config.Duration("sso.session_lifetime", 12*time.Hour, time.Minute, 30*24*time.Hour, config.Cluster,
		"Maximum lifetime of a session after a SAML or OpenID Connect login. A SAML IdP can shorten it, and a console session lasts at most 12 hours.")
	setTolerance = config.Duration("sso.clock_tolerance", 5*time.Minute, 0, maxTolerance, config.Cluster,
		"Maximum clock difference between the identity provider and the nodes, for SAML messages and a token's nbf and iat claims. It does not extend a token's exp. 0: none.")
	setUnsolicited = config.Bool("sso.idp_initiated", false, config.Cluster,
		"Accept SAML logins that start at the identity provider's portal (unsolicited responses). Such a login is not tied to the browser that started it.")
	setRequired = config.Bool("sso.require_for_chat", false, config.Cluster,
		"Require single sign-on in the web chat while SAML is enabled. Other XMPP clients can still log in with a password.")
	setAuthorities = config.Certificates("sso.authorities",
		"CA certificates (PEM) for verifying the IdP's metadata URL and the OpenID Connect provider. Empty: use tls.trusted_cas and the system's CAs.")

	setIssuer = config.String(state.IssuerSetting, "", checkOptionalURL, config.Cluster,
		"Issuer URL of the OpenID Connect provider whose tokens XMPP clients may present with SASL OAUTHBEARER. Empty: no provider's tokens are accepted.")
	setAudience = config.String("sso.oidc_audience", "", nil, config.Cluster,
		"Accepted audiences (client IDs) of OpenID Connect tokens. A token's aud claim must contain one of them. Empty: no token is accepted.").List(config.Spaces)
	setUserClaim = config.String("sso.oidc_user_claim", "", nil, config.Cluster,
		"Claim of an OpenID Connect token that holds the user name or JID, such as upn. Users must not be able to change it at the provider. Empty: no token is accepted.")
	setScope = config.String("sso.oidc_scope", "openid profile", nil, config.Cluster,
		"OAuth scope that the OAUTHBEARER error challenge tells clients to request. Empty: none is named.").Items(" ")
)

type roleMapping struct {
	role   operation.Role
	groups *config.StringSetting
}

// roleGroups maps groups to roles. The first role that matches applies.
var roleGroups = []roleMapping{
	{operation.Administrator, groupsOf("administrator")},
	{operation.HelpDesk, groupsOf("help_desk")},
	{operation.Compliance, groupsOf("compliance")},
	{operation.Auditor, groupsOf("auditor")},
	{operation.Reader, groupsOf("reader")},
}

func groupsOf(role string) *config.StringSetting {
	return config.String("sso."+role+"_groups", "", nil, config.Cluster,
		"Values of sso.role_attribute that grant the "+strings.ReplaceAll(role, "_", " ")+" role, case-sensitive and separated by semicolons. Empty: none.").Items(";")
}

func checkBaseURLs(list string) error {
	for text := range strings.FieldsSeq(list) {
		if u, err := url.Parse(text); err != nil || u.Scheme != "https" || u.Hostname() == "" || !strings.EqualFold(strings.TrimSuffix(text, "/"), "https://"+u.Host) {
			return errors.New("must be https URLs without a path, such as https://chat.example.com")
		}
	}
	return nil
}

// checkURL accepts https, and http on loopback, where nothing crosses a network.
func checkURL(text string) error {
	if u, err := url.Parse(text); err == nil && u.Hostname() != "" && u.User == nil {
		ip, _ := netip.ParseAddr(u.Hostname()) // the zero address is no loopback
		if u.Scheme == "https" || u.Scheme == "http" && (ip.IsLoopback() || u.Hostname() == "localhost") {
			return nil
		}
	}
	return errors.New("must be an https URL without credentials")
}

func checkOptionalURL(text string) error {
	if text == "" {
		return nil
	}
	return checkURL(text)
}

package sso

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/auth"
	"muster/feature/identity/sso/state"
	"muster/feature/identity/sso/state/ssopb"
	"muster/fsm/cluster"
	"muster/internal/admin/ssoapi"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/operation"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		ssoapi.OpStatus.Handle(f.status),
		operation.New("sso.check", operation.Reader, "Check the SAML IdP's metadata and certificates, and the OpenID Connect provider's keys.", f.check),
		ssoapi.OpMetadata.Handle(f.metadata),
		ssoapi.OpImport.Handle(f.importMetadata),
		ssoapi.OpTestLogin.Handle(f.testLogin),
		ssoapi.OpEnable.Handle(f.enable),
		ssoapi.OpDisable.Handle(f.disable),
		operation.New("sso.recovery", operation.Administrator, "Switch the recovery URL on or off. It lets administrators log in to the web console with a password.", f.recovery, operation.Commits),
		operation.New("sso.unbind", operation.Administrator, "Delete the binding between an account and its user ID (subject) at the identity provider. With sso.bind_subjects, the next login binds the account again.", f.unbind, operation.Changes),
		operation.New("sso.remove", operation.Administrator, "Delete the SAML IdP's metadata and the SP's key. Single sign-on must be disabled.", f.remove, operation.Changes,
			operation.Destroys("This permanently deletes the IdP's metadata and the SP's private key.")),
	}
}

func (f *Feature) status(context.Context, *operation.None) (*ssoapi.Status, error) {
	c := state.Config(f.router.State())
	out := &ssoapi.Status{Enabled: c.Enabled != 0, Tested: slices.Equal(c.Tested, f.fingerprint(c.Provider)), Recovery: c.Recovery,
		IdP: c.Provider.GetEntityId(), MetadataURL: c.Provider.GetMetadataUrl(), Issuer: f.router.Live().String(setIssuer)}
	if id, err := f.loadIdentity(); err == nil {
		out.EntityID = f.entityID(id)
		for _, host := range f.hosts() {
			out.ACS = append(out.ACS, endpointURL(host, auth.SAMLACSPath))
		}
	}
	for _, cert := range certificatesOf(c.Provider) {
		sum := sha256.Sum256(cert.Raw)
		out.Certificates = append(out.Certificates, ssoapi.Certificate{Subject: cert.Subject.String(), Expires: cert.NotAfter, Fingerprint: hex.EncodeToString(sum[:])})
	}
	return out, nil
}

func (f *Feature) check(ctx context.Context, _ *operation.None) (*operation.TestReport, error) {
	out := &operation.TestReport{Steps: []operation.Step{}}
	step := func(name string, ok bool, result string) {
		out.Add(operation.Step{Step: name, OK: ok, Result: result})
	}
	live, idp := f.router.Live().With(draft.Settings(ctx)), state.Config(f.router.State()).Provider
	if idp != nil {
		last := lastExpiry(idp)
		step("SAML signing certificate", last.After(time.Now()), "valid until "+last.UTC().Format(time.DateOnly))
		if live.String(setRoleAttribute) == "" && slices.ContainsFunc(roleGroups, func(r roleMapping) bool { return live.String(r.groups) != "" }) {
			step("SAML role mapping", false, "groups are mapped to roles, but sso.role_attribute is empty")
		}
	}
	if address := idp.GetMetadataUrl(); address != "" {
		switch p, err := f.fetchMetadata(ctx, address, live.String(setAuthorities)); {
		case err != nil:
			step("SAML metadata URL", false, fault.Public(err))
		case p.EntityId == idp.EntityId && hasNewCertificate(p, idp):
			step("SAML metadata URL", false, "the IdP publishes a new signing certificate; logins signed with it fail until the hourly refresh: run muster sso import --url "+address)
		default:
			step("SAML metadata URL", p.EntityId == idp.EntityId, "entity ID "+p.EntityId)
		}
	}
	if issuer := live.String(setIssuer); issuer != "" {
		if provider, err := f.fetchKeys(ctx, issuer, live.String(setAuthorities)); err != nil {
			step("OpenID Connect signing keys", false, err.Error())
		} else {
			step("OpenID Connect signing keys", true, fmt.Sprintf("%d published", len(provider.keys)))
		}
		if strings.TrimSpace(live.String(setAudience)) == "" {
			step("OpenID Connect audience", false, "sso.oidc_audience is empty, so every token is refused")
		}
		if live.String(setUserClaim) == "" {
			step("OpenID Connect user claim", false, textNoUserClaim)
		}
	}
	if len(out.Steps) == 0 {
		out.Text, out.Failed = "Neither a SAML IdP nor an OpenID Connect provider is configured.", true
	}
	return out, nil
}

func (f *Feature) metadata(ctx context.Context, _ *operation.None) (*ssoapi.Done, error) {
	if err := f.ensureIdentity(ctx); err != nil {
		return nil, err
	}
	document, err := f.Metadata()
	return &ssoapi.Done{Text: string(document)}, err
}

func (f *Feature) importMetadata(ctx context.Context, in *ssoapi.Import) (*ssoapi.Status, error) {
	var (
		p   *ssopb.Provider
		err error
	)
	switch address := strings.TrimSpace(in.URL); {
	case (in.Metadata == "") == (address == ""):
		err = fault.New(fault.BadRequest, "sso.import", "", "give either a metadata file or a metadata URL")
	case address == "":
		p, err = parseMetadata([]byte(in.Metadata))
	case in.Keep:
		err = fault.New(fault.BadRequest, "sso.import", "", "the IdP's previous signing certificates cannot be retained when the metadata comes from a URL; import it from a file instead")
	case checkURL(address) != nil:
		err = fault.New(fault.BadRequest, "sso.import", "", "the metadata URL must be an https URL without credentials")
	default:
		p, err = f.fetchMetadata(ctx, address, f.router.Live().String(setAuthorities))
	}
	if err != nil {
		return nil, err
	}
	if previous := state.Config(f.router.State()).Provider; in.Keep && previous.GetEntityId() == p.EntityId {
		for _, c := range certificatesOf(previous) {
			if c.NotAfter.After(time.Now()) && len(p.Certificates) < maxCertificates {
				p.Certificates = addCertificate(p.Certificates, c.Raw)
			}
		}
	}
	if err := f.ensureIdentity(ctx); err != nil {
		return nil, err
	}
	if err := f.router.Propose(ctx, state.ConfigureEntry(&ssopb.Configure{Provider: p})); err != nil {
		return nil, err
	}
	return f.status(ctx, nil)
}

func (f *Feature) testLogin(ctx context.Context, _ *operation.None) (*ssoapi.TestLogin, error) {
	host := f.reachableHost()
	switch {
	case state.Config(f.router.State()).Provider == nil:
		return nil, fault.New(fault.NotAllowed, "sso.test-login", "", "no IdP is configured: import its metadata first")
	case host == "":
		return nil, fault.New(fault.NotAllowed, "sso.test-login", "", "no node has an HTTPS address: set https.listen or sso.urls")
	}
	return &ssoapi.TestLogin{Text: "Open this URL in a browser within 15 minutes, and log in at the IdP as an administrator.", URL: "https://" + host + f.testPath(operation.CallerOf(ctx).Name)}, nil
}

func (f *Feature) configure(ctx context.Context, change *ssopb.Configure, done string) (*ssoapi.Done, error) {
	return &ssoapi.Done{Text: done}, f.router.Propose(ctx, state.ConfigureEntry(change))
}

func (f *Feature) enable(ctx context.Context, _ *operation.None) (*ssoapi.Done, error) {
	return f.configure(ctx, &ssopb.Configure{Enabled: new(true), Tested: f.fingerprint(state.Config(f.router.State()).Provider)},
		"Single sign-on is enabled. If the IdP fails, run muster sso recovery on.")
}

func (f *Feature) disable(ctx context.Context, _ *operation.None) (*ssoapi.Done, error) {
	return f.configure(ctx, &ssopb.Configure{Enabled: new(false)}, "Single sign-on is disabled.")
}

// Recovery is the input of sso.recovery.
type Recovery struct {
	State string `json:"state" label:"Recovery URL" arg:"" enum:"on,off" help:"Whether the recovery URL accepts passwords."`
}

func (f *Feature) recovery(ctx context.Context, in *Recovery) (*ssoapi.Done, error) {
	done := "The recovery URL is off."
	if in.State == "on" {
		done = "The recovery URL is on: " + endpointURL(f.reachableHost(), "/console/recovery")
	}
	return f.configure(ctx, &ssopb.Configure{Recovery: new(in.State == "on")}, done)
}

func (f *Feature) remove(ctx context.Context, _ *operation.None) (*ssoapi.Done, error) {
	done, err := f.configure(ctx, &ssopb.Configure{Remove: true}, "The SAML configuration is deleted.")
	if err != nil {
		return nil, err
	}
	return done, f.router.Propose(ctx, cluster.SecretEntry(keySecret, nil))
}

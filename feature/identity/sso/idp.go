package sso

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/crewjam/saml"
	"google.golang.org/protobuf/proto"

	"muster/feature/identity/sso/state"
	"muster/feature/identity/sso/state/ssopb"
	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/process/pause"
)

const (
	maxCertificates = 8    // signing certificates of the IdP
	maxField        = 8192 // bytes of an entity ID, a URL or a certificate

	metadataInterval = time.Hour
	metadataMaxAge   = 24 * time.Hour // without a successful refresh, before the alarm
)

var declaration = regexp.MustCompile(`^\x{FEFF}?\s*<\?xml[^>]*>`)

// entityXML is an EntityDescriptor, or an EntitiesDescriptor with its members.
type entityXML struct {
	EntityID string      `xml:"entityID,attr"`
	Entities []entityXML `xml:"EntityDescriptor"`
	Groups   []entityXML `xml:"EntitiesDescriptor"`
	IdP      *struct {
		Keys []struct {
			Use          string   `xml:"use,attr"`
			Certificates []string `xml:"KeyInfo>X509Data>X509Certificate"`
		} `xml:"KeyDescriptor"`
		Login  []endpointXML `xml:"SingleSignOnService"`
		Logout []endpointXML `xml:"SingleLogoutService"`
	} `xml:"urn:oasis:names:tc:SAML:2.0:metadata IDPSSODescriptor"`
}

type endpointXML struct {
	Binding          string `xml:",attr"`
	Location         string `xml:",attr"`
	ResponseLocation string `xml:",attr"`
}

func (e entityXML) providers() (all []entityXML) {
	if e.IdP != nil {
		all = append(all, e)
	}
	for _, member := range slices.Concat(e.Entities, e.Groups) {
		all = append(all, member.providers()...)
	}
	return all
}

func redirectEndpoint(all []endpointXML) endpointXML {
	for _, e := range all {
		if e.Binding == saml.HTTPRedirectBinding {
			return e
		}
	}
	return endpointXML{}
}

// parseMetadata reads the metadata of one IdP.
func parseMetadata(document []byte) (*ssopb.Provider, error) {
	invalid := func(text string) (*ssopb.Provider, error) {
		return nil, fault.New(fault.BadRequest, "sso.import", "", "the IdP metadata is not usable: "+text)
	}
	var root entityXML
	document = declaration.ReplaceAll(document, nil) // the text is UTF-8 by now, whatever its file declared
	if _, err := inspect(document, maxMetadata); err != nil {
		return nil, err
	}
	if err := xml.Unmarshal(document, &root); err != nil {
		return invalid(err.Error())
	}
	found := root.providers()
	if len(found) != 1 {
		return invalid(fmt.Sprintf("it has %d IDPSSODescriptor elements; export the metadata of one SAML 2.0 identity provider", len(found)))
	}
	idp := found[0].IdP
	logout := redirectEndpoint(idp.Logout)
	p := &ssopb.Provider{EntityId: found[0].EntityID, LoginUrl: redirectEndpoint(idp.Login).Location,
		LogoutUrl: logout.Location, LogoutResponseUrl: cmp.Or(logout.ResponseLocation, logout.Location)}
	for _, key := range idp.Keys {
		if key.Use != "" && key.Use != "signing" {
			continue
		}
		for _, text := range key.Certificates {
			der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(text), ""))
			if err == nil {
				_, err = x509.ParseCertificate(der)
			}
			if err != nil || len(der) > maxField {
				return invalid("a signing certificate cannot be read")
			}
			p.Certificates = addCertificate(p.Certificates, der)
		}
	}
	switch {
	case p.EntityId == "" || max(len(p.EntityId), len(p.LoginUrl), len(p.LogoutUrl), len(p.LogoutResponseUrl)) > maxField:
		return invalid("the entityID is missing, or it or a URL is too long")
	case p.LoginUrl == "":
		return invalid("it has no SingleSignOnService with the HTTP-Redirect binding")
	case errors.Join(checkURL(p.LoginUrl), checkOptionalURL(p.LogoutUrl), checkOptionalURL(p.LogoutResponseUrl)) != nil:
		return invalid("its endpoints must be https URLs")
	case len(p.Certificates) == 0 || len(p.Certificates) > maxCertificates:
		return invalid(fmt.Sprintf("it must have 1 to %d signing certificates", maxCertificates))
	}
	return p, nil
}

func addCertificate(all [][]byte, der []byte) [][]byte {
	if slices.ContainsFunc(all, func(have []byte) bool { return bytes.Equal(have, der) }) {
		return all
	}
	return append(all, der)
}

func hasNewCertificate(published, stored *ssopb.Provider) bool {
	return slices.ContainsFunc(published.Certificates, func(der []byte) bool {
		return !slices.ContainsFunc(stored.Certificates, func(have []byte) bool { return bytes.Equal(have, der) })
	})
}

func certificatesOf(p *ssopb.Provider) (all []*x509.Certificate) {
	for _, der := range p.GetCertificates() {
		if c, err := x509.ParseCertificate(der); err == nil { // it was parsed at the import
			all = append(all, c)
		}
	}
	return all
}

// lastExpiry returns when the IdP's last signing certificate expires.
func lastExpiry(p *ssopb.Provider) (last time.Time) {
	for _, c := range certificatesOf(p) {
		if c.NotAfter.After(last) {
			last = c.NotAfter
		}
	}
	return last
}

func (f *Feature) fetchMetadata(ctx context.Context, address, authorities string) (*ssopb.Provider, error) {
	document, err := f.fetch(ctx, address, authorities)
	if err != nil {
		return nil, &fault.Error{Code: fault.Unavailable, Op: "sso.import", Subject: address, Err: err, Text: "cannot download the IdP metadata: " + err.Error()}
	}
	p, err := parseMetadata(document)
	if err != nil {
		return nil, err
	}
	p.MetadataUrl = address
	return p, nil
}

func (f *Feature) registerMetadataServer() {
	f.metadataServer = f.hub.System(outside.Spec{Name: "sso-saml", Test: "muster test sso", Backoff: pause.Backoff{First: time.Minute, Max: metadataInterval}, Config: func() outside.Config {
		c := outside.Config{Timeout: fetchTimeout, MaxAge: metadataMaxAge}
		if address := state.Config(f.router.State()).Provider.GetMetadataUrl(); address != "" {
			c.Servers = []string{address}
		}
		return c
	}})
}

// refreshMetadata follows the IdP's certificate rollovers. A failure leaves the stored metadata in place.
func (f *Feature) refreshMetadata(ctx context.Context) (_ bool, err error) {
	if time.Since(f.metadataRead) < metadataInterval {
		return false, nil
	}
	if err = f.metadataServer.Do(ctx, f.refreshFrom); err == nil {
		f.metadataRead = time.Now()
	} else if errors.Is(err, outside.ErrOff) {
		return false, nil
	}
	return false, err
}

func (f *Feature) refreshFrom(ctx context.Context, address string) error {
	stored := state.Config(f.router.State()).Provider
	p, err := f.fetchMetadata(ctx, address, f.router.Live().String(setAuthorities))
	switch {
	case err != nil:
		return errors.New(fault.Public(err))
	case p.EntityId != stored.GetEntityId():
		return errors.New("the metadata now has the entity ID " + p.EntityId + ": import it again to accept that")
	case proto.Equal(p, stored):
		return nil
	}
	ctx, done := f.router.Executor().Attach(ctx, "sso.refresh", address)
	err = f.router.Propose(ctx, state.ConfigureEntry(&ssopb.Configure{Provider: p, Refresh: true}))
	done(err)
	return err
}

// Package state stores the SAML identity provider (IdP), the replay cache and the single sign-on sessions.
//
// Callers: the sso feature proposes and reads. Invariants: SAML is enabled only with an IdP that passed a test login;
// an assertion starts at most one session; each user has a bounded number of rows; sessions end with the user's
// right to log in.
package state

import (
	"bytes"
	"crypto/sha256"

	"muster/feature/identity/sso/state/ssopb"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/log"
)

// Since is the cluster version that introduces single sign-on.
const Since log.ClusterVersion = 5

// IssuerSetting names the setting that turns OpenID Connect on.
const IssuerSetting = "sso.oidc_issuer"

var (
	configs  = fsm.NewTable[string, *ssopb.ConfigRow]("sso.config", fsm.Impersonal).Since(Since) // at configKey
	sessions = fsm.NewTable[sessionKey, *ssopb.Session]("sso.sessions", fsm.ByKey(1, fsm.WithAccount, fsm.Credential)).Since(Since)
	subjects = fsm.NewTable[subjectKey, fsm.None]("sso.subjects", fsm.Naming(fsm.WithAccount, fsm.Credential)).Since(Since)
	replays  = fsm.NewTable[replayKey, int64]("sso.replays", fsm.Naming(fsm.AfterPeriod, fsm.Credential)).Since(Since) // a row is the expiry
	expiries = fsm.NewTable[expiryKey, fsm.None]("sso.expiries", fsm.Naming(fsm.WithAccount, fsm.Credential)).Since(Since)
	cutoffs  = fsm.NewTable[string, int64]("sso.cutoffs", fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(Since) // user or deletedKey → time of the last revocation
)

const configKey = "saml"

type (
	digest     = [sha256.Size]byte
	sessionKey struct{ User, ID string }
	subjectKey struct {
		NameID  digest
		Session sessionKey
	}
	replayKey struct {
		User      digest
		Assertion []byte // hash of its ID
	}
	expiryKey struct {
		At  int64
		Row byte   // sessionRow, replayRow or cutoffRow
		Key []byte // as stored in that row's table
	}
)

// Module returns the module of single sign-on.
func Module() fsm.Module {
	return fsm.Module{
		Name:        "feature/identity/sso/state",
		Tables:      []fsm.AnyTable{configs, sessions, subjects, replays, expiries, cutoffs, bindings},
		Handlers:    map[log.Kind]fsm.Handler{log.SSOConfigure: fsm.Handle(configure), log.SSOLogin: fsm.Handle(login), log.SSOEnd: fsm.Handle(end), log.SSOBind: fsm.Handle(bind)},
		UserDeleted: userDeleted,
		UserRenamed: userRenamed,
		UserRevoked: userRevoked,
		Revoked:     revoked,
		Redate:      redateCutoffs,
	}
}

// Config returns the SAML configuration.
func Config(r fsm.Reader) *ssopb.ConfigRow { return configs.Value(r, configKey) }

// ConfigureEntry changes the SAML configuration.
func ConfigureEntry(change *ssopb.Configure) *log.Entry { return log.New(log.SSOConfigure, change) }

// inUse reports whether SAML or OpenID Connect is configured.
func inUse(r fsm.Reader) bool {
	issuer, _, _ := config.Effective(r, IssuerSetting, 0)
	return issuer != "" || Config(r).Provider != nil
}

func configure(tx *fsm.Tx, body *ssopb.Configure) error {
	row := Config(tx)
	refuse := func(code fault.Code, text string) error { return fault.New(code, "sso.configure", "", text) }
	if body.Provider != nil || body.Remove {
		other := body.Provider.GetEntityId() != row.Provider.GetEntityId()
		switch {
		case body.Refresh && (other || body.Provider.GetMetadataUrl() != row.Provider.GetMetadataUrl()):
			return refuse(fault.Stale, "the IdP metadata was replaced during the refresh")
		case other && row.Enabled != 0:
			return refuse(fault.NotAllowed, "the IdP cannot be replaced or removed while single sign-on is enabled: run muster sso disable first")
		case other:
			row.Tested = nil
		}
		row.Provider = body.Provider
	}
	switch {
	case body.Enabled == nil:
		if body.Tested != nil {
			row.Tested = body.Tested
		}
	case !*body.Enabled:
		row.Enabled = 0
	case row.Enabled != 0:
	case row.Provider == nil:
		return refuse(fault.NotAllowed, "no IdP is configured: import its metadata first")
	case len(row.Tested) == 0 || !bytes.Equal(row.Tested, body.Tested):
		return refuse(fault.NotAllowed, "no test login has passed with the current configuration: run muster sso test-login first")
	default:
		row.Enabled = tx.Index()
	}
	if body.Recovery != nil {
		row.Recovery = *body.Recovery
	}
	configs.Put(tx, configKey, row)
	return nil
}

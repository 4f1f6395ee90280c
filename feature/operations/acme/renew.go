package acme

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"slices"
	"strings"
	"time"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/internal/security/certs"
	"muster/router/jobs"
)

const (
	orderTimeout = 10 * time.Minute
	maxClockSkew = 2 * time.Minute // how long a new certificate is held until it becomes valid
	refusedPause = 24 * time.Hour  // after an unusable certificate, which still counts against the CA's quota
)

// plan is the state from which the job, the status and the alarms are derived.
type plan struct {
	settings  settings
	record    record
	unchanged fsm.Condition
	installed Installed
	due       time.Time // when a new certificate is needed
	next      time.Time // when it may be ordered
}

func (f *Feature) plan() (p plan, err error) {
	if p.record, p.unchanged, err = f.load(); err != nil {
		return p, err
	}
	if p.installed, err = f.store.InstalledCertificate(); err != nil {
		return p, err
	}
	p.settings = f.settingsOf(f.router.Live())
	p.due = p.record.due(p.settings.request(), p.installed)
	p.next = later(p.due, p.record.earliest(p.settings.inputs(f.router.State())))
	return p, nil
}

// untilNextAttempt is at most a minute, because the default names depend on tables that do not wake the job.
func (f *Feature) untilNextAttempt(time.Duration) time.Duration {
	if !f.enabled() {
		return time.Minute
	}
	p, _ := f.plan() // the next step reports the error
	return min(max(time.Until(p.next), time.Second), time.Minute)
}

func (f *Feature) renewIfDue(ctx context.Context) (more bool, err error) {
	if !f.enabled() {
		return false, nil
	}
	p, err := f.plan()
	switch now := time.Now(); {
	case err != nil:
		return false, err
	case now.Before(p.due) && p.record.Attempt != attempt{}: // an administrator installed a certificate, or reverted a setting
		return false, f.update(ctx, func(r *record) { r.Attempt = attempt{} })
	case now.Before(p.due) || p.settings.Directory == "":
		return false, nil
	case now.Before(p.next):
		return false, jobs.ErrSkipped
	}
	return false, f.attempt(ctx, p)
}

func (f *Feature) attempt(ctx context.Context, p plan) error {
	key, err := p.record.accountKey(p.settings.KeyID)
	if err != nil {
		return err
	}
	p.record.begin(p.settings.inputs(f.router.State()), time.Now())
	if err := f.save(ctx, p.record, p.unchanged); err != nil {
		return err
	}
	wait, failed := f.obtain(ctx, p, key)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err = f.update(ctx, func(r *record) {
		if failed != nil {
			r.fail(fault.Public(failed), wait, time.Now())
		} else {
			r.succeed(p.settings.request(), time.Now())
		}
	})
	if failed != nil {
		return failed
	}
	return err
}

// accountKey returns the key of an EAB key ID's account, and adds one to the record if there is none.
func (r *record) accountKey(keyID string) (crypto.Signer, error) {
	if i := slices.IndexFunc(r.Accounts, func(a account) bool { return a.KeyID == keyID }); i >= 0 {
		a := r.Accounts[i]
		r.Accounts = append(slices.Delete(r.Accounts, i, i+1), a) // the least recently used one is dropped first
		key, err := x509.ParsePKCS8PrivateKey(a.Key)
		signer, _ := key.(crypto.Signer)
		return signer, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	r.Accounts = appendBounded(r.Accounts, account{keyID, der}, maxAccounts)
	return key, err
}

// obtain orders and installs a certificate. After a failure, it also returns the minimum pause.
func (f *Feature) obtain(ctx context.Context, p plan, key crypto.Signer) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	if err := p.settings.checkRequired(); err != nil {
		return 0, err
	}
	eabKey, err := f.secrets.Open(secretEAB)
	if err != nil {
		return 0, err
	}
	c := newClient(f.hub, p.settings, key, eabKey)
	defer c.close()
	chainAndKey, err := c.order(ctx, f.publish)
	if err != nil {
		return c.retryAfter, err
	}
	if f.settingsOf(f.router.Live()).request() != p.settings.request() {
		return 0, failure(textInterrupted.Text())
	}
	switch err := f.install(ctx, p, chainAndKey); fault.CodeOf(err) {
	case fault.Stale:
		f.router.Logger().Info("acme_certificate_discarded", "reason", "another certificate was installed during the order")
		return 0, nil
	case fault.NotAcceptable, fault.BadRequest, fault.TooLarge:
		return refusedPause, failure(textRefused.Text(printable(fault.Public(err))))
	default:
		return 0, err
	}
}

func (f *Feature) install(ctx context.Context, p plan, chainAndKey []byte) error {
	pair, _, err := certs.Upload{CertName: "the ACME certificate", Cert: chainAndKey}.Read()
	if err != nil {
		return err
	}
	if missing := certs.Missing(pair.Leaf, p.settings.Names); len(missing) > 0 {
		return fault.New(fault.NotAcceptable, "acme.install", "", textLacksNames.Text(strings.Join(missing, ", ")))
	}
	if early := time.Until(pair.Leaf.NotBefore); early > 0 && early <= maxClockSkew {
		if err := pause.For(ctx, early); err != nil {
			return err
		}
	}
	if err := f.store.InstallCertificate(ctx, chainAndKey, p.installed); err != nil {
		return err
	}
	f.router.Logger().Info("acme_certificate_installed", "names", strings.Join(p.settings.Names, " "), "not_after", pair.Leaf.NotAfter)
	return nil
}

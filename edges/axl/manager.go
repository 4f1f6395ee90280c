package axl

import (
	"context"
	"errors"
	"strings"
	"time"

	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/process/pause"
)

// Account says how a call manager is reached.
type Account struct {
	Servers     string // separated by commas, the publisher first
	User        string
	Certificate string // PEM; "": the authorities that the system trusts
}

// Manager is a call manager.
type Manager struct {
	account func() Account
	secret  func() (string, error)
	hint    string // after "muster secret set cucm"

	hub         *outside.Hub
	system      *outside.System
	requestTime time.Duration
}

func newManager(account func() Account, secret func() (string, error), hint string) *Manager {
	m := &Manager{account: account, secret: secret, hint: hint, requestTime: requestTime}
	return m.Track(nil, "", m.Config)
}

// Track registers the CUCM cluster of that name ("": the default one) with the node's hub, and returns m.
// current must return the saved configuration even after m has been replaced.
func (m *Manager) Track(hub *outside.Hub, name string, current func() outside.Config) *Manager {
	m.hub = hub
	m.system = hub.System(outside.Spec{Name: strings.TrimSuffix("cucm-"+name, "-"), Test: "muster test cucm", Config: current,
		Backoff: pause.Backoff{First: 2 * time.Second, Max: 30 * time.Second}, OwnAlarm: true})
	return m
}

// Config returns the servers and credentials for the failure policy.
func (m *Manager) Config() outside.Config {
	a := m.account()
	servers, _ := parseServers(a.Servers) // checked when they were set
	secret, _ := m.secret()               // Connect reports an unreadable one
	return outside.Config{Servers: servers, Credentials: a.User + "\x00" + secret}
}

// Resume is outside.System.Resume for this CUCM cluster.
func (m *Manager) Resume() { m.system.Resume() }

// Polling is outside.System.Polling for this CUCM cluster.
func (m *Manager) Polling() (stop func()) { return m.system.Polling() }

// New returns the call manager that the settings describe. secret is the password of cucm.user; "" if none is set.
func New(live *config.Live, secret func() (string, error)) *Manager {
	return newManager(func() Account {
		return Account{live.String(setServers), live.String(setUser), live.String(setCertificate)}
	}, secret, "")
}

// NewFurther returns a call manager that has a name.
func NewFurther(name string, a Account, secret func() (string, error)) *Manager {
	return newManager(func() Account { return a }, secret, " --callmanager "+name)
}

// Check says what is wrong with an account.
func (a Account) Check() error {
	servers, err := parseServers(a.Servers)
	switch {
	case err != nil:
		return errors.New("the servers " + err.Error())
	case len(servers) == 0:
		return errors.New("no server is specified")
	case a.User == "":
		return errors.New("no application user is specified")
	}
	_, err = trust(servers[0], a.Certificate)
	return err
}

// Settings are what describes the call manager now, as a text that changes with them; "" if there is none.
func (m *Manager) Settings() string {
	a := m.account()
	if strings.TrimSpace(a.Servers) == "" {
		return ""
	}
	secret, _ := m.secret() // Connect tells why there is none
	return strings.Join([]string{a.Servers, a.User, a.Certificate, secret}, "\x00")
}

// login returns who reads.
func (m *Manager) login() (user, password string, err error) {
	if user = m.account().User; user == "" {
		return "", "", errors.New("no AXL user is configured: set cucm.user")
	}
	if password, err = m.secret(); err == nil && password == "" {
		err = errors.New("the CUCM application user " + user + " has no password: set it with muster secret set cucm" + m.hint)
	}
	return user, password, err
}

// Connect returns a client of the first server that answers, or the first one's fault. busy hears why an answer takes long.
func (m *Manager) Connect(ctx context.Context, busy func(why string)) (*Client, error) {
	a := m.account()
	servers, err := parseServers(a.Servers)
	if err != nil || len(servers) == 0 {
		return nil, fault.New(fault.NotFound, "callmanager.connect", "", "CUCM is not configured: set cucm.servers")
	}
	user, password, err := m.login()
	if err != nil {
		return nil, fault.New(fault.NotAcceptable, "callmanager.connect", "", err.Error())
	}
	c := m.newClient(user, password, busy)
	if err := c.exchange(ctx, func(context.Context) error { return nil }); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

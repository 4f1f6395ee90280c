package axl

import (
	"context"
	"errors"
	"strings"

	"muster/fsm/config"
	"muster/internal/fault"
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
	hint    string // after "muster sync password"
}

// New returns the call manager that the settings describe. secret is the password of callmanager.user; "" if none is set.
func New(live *config.Live, secret func() (string, error)) *Manager {
	return &Manager{func() Account {
		return Account{live.String(setServers), live.String(setUser), live.String(setCertificate)}
	}, secret, ""}
}

// NewFurther returns a call manager that has a name.
func NewFurther(name string, a Account, secret func() (string, error)) *Manager {
	return &Manager{func() Account { return a }, secret, " --callmanager " + name}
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
	if err := checkCertificate(a.Certificate); err != nil {
		return errors.New("the certificate " + err.Error())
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
		return "", "", errors.New("no AXL user is configured: set callmanager.user")
	}
	if password, err = m.secret(); err == nil && password == "" {
		err = errors.New("the CUCM application user " + user + " has no password: set it with muster sync password" + m.hint)
	}
	return user, password, err
}

// Connect returns a client of the first server that answers, or the first one's fault. busy hears why an answer takes long.
func (m *Manager) Connect(ctx context.Context, busy func(why string)) (*Client, error) {
	a := m.account()
	servers, err := parseServers(a.Servers)
	if err != nil || len(servers) == 0 {
		return nil, fault.New(fault.NotFound, "callmanager.connect", "", "CUCM is not configured: set callmanager.servers")
	}
	user, password, err := m.login()
	if err != nil {
		return nil, fault.New(fault.NotAcceptable, "callmanager.connect", "", err.Error())
	}
	var first error
	for _, server := range servers {
		how, err := trust(server, a.Certificate)
		if err != nil {
			return nil, fault.New(fault.NotAcceptable, "callmanager.connect", server, err.Error())
		}
		c := newClient(server, user, password, how, busy)
		if err = c.negotiate(ctx); err == nil {
			return c, nil
		}
		c.Close()
		if first == nil {
			first = err
		}
	}
	return nil, first
}

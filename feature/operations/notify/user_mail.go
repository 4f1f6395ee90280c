package notify

import (
	"context"
	"errors"
	"fmt"

	"muster/internal/outside"
)

// UserMail sends email to users through the server for alarm email. It has its own connections, so it delays no alarm.
type UserMail struct{ f *Feature }

// UserMail returns that service.
func (f *Feature) UserMail() UserMail { return UserMail{f} }

func (u UserMail) mailer() (mailer, error) {
	live := u.f.r.Live()
	if u.f.vault == nil || live.String(setMailServer) == "" {
		return mailer{}, errors.New("no mail server is configured; set notify.mail_server")
	}

	secret, err := u.f.vault.Open(secretName(mail))
	m := u.f.mailer(live, secret)
	if err == nil && m.from == "" {
		err = errors.New("no sender address is configured; set notify.mail_from")
	}
	return m, err
}

// Config implements missed.MailServer.
func (u UserMail) Config() outside.Config {
	m, err := u.mailer()
	if err != nil {
		return outside.Config{}
	}
	return outside.Config{Servers: []string{hostOf(u.f.r.Live().String(setMailServer))}, Credentials: fmt.Sprint(m.mailAccount), Timeout: sendTime}
}

// Sender implements missed.MailServer.
func (u UserMail) Sender() (string, error) {
	m, err := u.mailer()
	return m.from, err
}

// Send implements missed.MailServer.
func (u UserMail) Send(ctx context.Context, to string, message []byte) error {
	m, err := u.mailer()
	if err != nil {
		return err
	}
	return m.sendTo(ctx, to, message)
}

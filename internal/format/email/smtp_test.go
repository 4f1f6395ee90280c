package email

import (
	"errors"
	"net"
	"net/textproto"
	"testing"

	"muster/internal/outside"
)

func TestServerWithoutBasicAuthentication(t *testing.T) {
	for _, c := range []struct {
		offered, reply string
		class          outside.Class
		explained      bool
	}{
		{"PLAIN XOAUTH2", "550 5.7.30 Basic authentication is not supported for Client Submission", outside.Rejected, true},
		{"PLAIN XOAUTH2", "535 5.7.139 Authentication unsuccessful, basic authentication is disabled", outside.Rejected, true},
		{"PLAIN XOAUTH2", "535 5.7.8 wrong password", outside.Rejected, false},
		{"XOAUTH2", "235 the password was sent", outside.Temporary, true},
	} {
		client, server := net.Pipe()
		go func() {
			text := textproto.NewConn(server)
			defer text.Close()
			for _, reply := range []string{"220 ready", "250-mail.test\r\n250 AUTH " + c.offered, c.reply} {
				_ = text.PrintfLine("%s", reply)
				_, _ = text.ReadLine()
			}
		}()

		_, err := Open(client, Options{Host: "localhost", From: "a@x.test", User: "a", Password: "b",
			Step: func(_ string, err error) error { return err }})
		client.Close()
		if outside.ClassOf(err) != c.class || errors.Is(err, errNoPasswords) != c.explained {
			t.Errorf("%s: %v (%v)", c.reply, err, outside.ClassOf(err))
		}
	}
}

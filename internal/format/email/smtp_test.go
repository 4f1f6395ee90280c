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

func TestRepliesToOneItem(t *testing.T) {
	s := &Session{o: Options{Step: func(_ string, err error) error { return err }}}
	for _, c := range []struct {
		reply    textproto.Error
		class    outside.Class
		deferred bool
	}{
		{textproto.Error{Code: 450, Msg: "4.1.2 Domain not found"}, outside.Refused, true},
		{textproto.Error{Code: 550, Msg: "5.7.1 message content rejected"}, outside.Refused, false},
		{textproto.Error{Code: 552, Msg: "5.2.2 the recipient's mailbox is full"}, outside.Refused, false},
		{textproto.Error{Code: 554, Msg: "5.2.2 <ann@example.com>: Recipient address rejected: Quota exceeded"}, outside.Refused, false},
		{textproto.Error{Code: 554, Msg: "5.2.2 mailbox full; STOREDRV.Deliver.Exception:QuotaExceededException"}, outside.Refused, false},
		{textproto.Error{Code: 554, Msg: "5.2.2 mailbox full; STOREDRV.Submission.Exception:QuotaExceededException"}, outside.Temporary, false},
		{textproto.Error{Code: 554, Msg: "5.2.270 Message size exceeds maximum size limit"}, outside.Refused, false},
		{textproto.Error{Code: 554, Msg: "5.2.0 STOREDRV.Submission.Exception:MessageSubmissionExceededException"}, outside.Refused, false},
		{textproto.Error{Code: 554, Msg: "5.2.0 STOREDRV.Submission.Exception:InvalidRecipientsException"}, outside.Refused, false},
		{textproto.Error{Code: 550, Msg: "5.1.8 Access denied, bad outbound sender"}, outside.Temporary, false},
		{textproto.Error{Code: 421, Msg: "4.3.2 shutting down"}, outside.Temporary, false},
		{textproto.Error{Code: 554, Msg: "5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException"}, outside.Temporary, false},
		{textproto.Error{Code: 554, Msg: "5.2.252 SendAsDenied"}, outside.Temporary, false},
		{textproto.Error{Code: 550, Msg: "5.7.30 Basic authentication is not supported"}, outside.Rejected, false},
	} {
		if err := s.itemStep("send", &c.reply); outside.ClassOf(err) != c.class || Deferred(err) != c.deferred {
			t.Errorf("%v: the class is %v, and deferred is %t", err, outside.ClassOf(err), Deferred(err))
		}
	}
}

func TestExchangeScope(t *testing.T) {
	for host, want := range map[string]string{
		"login.microsoftonline.com": "https://outlook.office365.com/.default",
		"Login.MicrosoftOnline.us":  "https://outlook.office365.us/.default",
		"login.chinacloudapi.cn":    "https://partner.outlook.cn/.default",
	} {
		if got := exchangeScope("https://" + host + "/tenant/oauth2/v2.0/token"); got != want {
			t.Errorf("%s: the scope is %s, want %s", host, got, want)
		}
	}
}

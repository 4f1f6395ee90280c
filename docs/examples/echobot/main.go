// Command echobot is an example XMPP bot for Muster. It answers each chat message with the same text.
//
//	XMPP_PASSWORD=... go run ./docs/examples/echobot -server im1.example.com:5222 -ca ca.pem bot@example.com
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"time"

	"mellium.im/sasl"
	"mellium.im/xmlstream"
	"mellium.im/xmpp"
	"mellium.im/xmpp/jid"
	"mellium.im/xmpp/mux"
	"mellium.im/xmpp/stanza"
)

func main() {
	server := flag.String("server", "localhost:5222", "XMPP client port (STARTTLS) of a node")
	ca := flag.String("ca", "", "CA certificate (PEM) of the server; empty: use the system trust store")
	flag.Parse()
	if err := run(*server, *ca, flag.Arg(0), os.Getenv("XMPP_PASSWORD")); err != nil {
		fmt.Fprintln(os.Stderr, "echobot:", err)
		os.Exit(1)
	}
}

// run returns when the connection ends. Let a service manager restart the bot.
func run(server, caFile, user, password string) error {
	self, err := jid.Parse(user)
	if err != nil {
		return fmt.Errorf("the argument must be the bot's JID: %w", err)
	}
	config := &tls.Config{ServerName: self.Domainpart(), MinVersion: tls.VersionTLS12}
	if caFile != "" {
		pem, err := os.ReadFile(caFile)
		if err != nil {
			return err
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(pem) {
			return errors.New(caFile + " contains no certificate")
		}
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", server)
	if err != nil {
		return err
	}
	defer conn.Close()
	session, err := xmpp.NewClientSession(ctx, self.Bare(), conn, xmpp.StartTLS(config),
		xmpp.SASL("", password, sasl.ScramSha256Plus, sasl.Plain), // LDAP users are offered only PLAIN
		xmpp.BindResource())
	if err != nil {
		return fmt.Errorf("login: %w", err)
	}
	// Initial presence makes the server deliver messages to the bare JID, including offline messages.
	if err := session.Send(ctx, stanza.Presence{}.Wrap(nil)); err != nil {
		return err
	}
	fmt.Println("online as", session.LocalAddr())
	return session.Serve(mux.New(stanza.NSClient, mux.MessageFunc(stanza.ChatMessage, xml.Name{Space: stanza.NSClient, Local: "body"}, echo)))
}

type chat struct {
	stanza.Message
	Body string `xml:"body"`
}

func echo(m stanza.Message, stream xmlstream.TokenReadEncoder) error {
	var in chat
	if err := xml.NewTokenDecoder(stream).Decode(&in); err != nil {
		return err
	}
	return stream.Encode(chat{stanza.Message{To: m.From, Type: stanza.ChatMessage}, in.Body})
}

package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/replication/pki"
)

// questions are answered at a terminal, by the lines of standard input, or by a file.
type questions struct {
	a    *app
	in   *bufio.Reader
	file setupFile
	placement
	domain  string   // the IM domain, once it is known
	warned  []string // names that the certificate was reported to lack
	newNode bool     // this run created or joined the cluster
	joining bool     // this run joins one, or its file does

	administrator string // whom this run created
}

var (
	errInputEnded  = badAnswer("the input ended before all questions were answered; run muster setup again to continue")
	errInterrupted = fault.New(fault.Timeout, "setup", "", "interrupted: run muster setup again to continue")
)

// question is one value that setup needs.
type question struct {
	key, answer string // in the file of an unattended setup
	text, usual string // the prompt and its default
	secret      bool
	check       func(string) error
}

func (q *questions) say(format string, args ...any) { fmt.Fprintf(q.a.out, format+"\n", args...) }

func (q *questions) unattended() bool { return q.file.path != "" }

func (q *questions) terminal() (*os.File, bool) {
	f, ok := q.a.in.(*os.File)
	return f, ok && isTerminal(f)
}

// ask returns an answer that the question's check accepts.
func (q *questions) ask(one question) (string, error) {
	if q.unattended() {
		answer := cmp.Or(one.answer, one.usual)
		if err := one.check(answer); err != nil {
			return "", q.file.invalid(errors.New(one.key + ": " + describe(err)))
		}
		return answer, nil
	}
	for {
		answer, err := q.prompt(one)
		if err != nil {
			return "", err
		}
		if err = one.check(answer); err == nil {
			return answer, nil
		}
		q.say("  %s", describe(err))
	}
}

// retry repeats questions until the test of their answers passes, and names the cause of each failure.
func (q *questions) retry(askAndTest func() error) error {
	for {
		err := askAndTest()
		if err != nil && q.a.ctx.Err() != nil {
			return errInterrupted
		}

		ended := errors.Is(err, errInputEnded) || errors.Is(err, errLater)
		if err == nil || ended || q.unattended() {
			return err
		}
		q.say("  %s", describe(err))
	}
}

// askMode sets q.joining.
func (q *questions) askMode() error {
	if q.unattended() {
		return nil
	}

	q.say("This sets up a Muster node. Press Enter to accept a default in brackets.\n")
	_, err := q.ask(question{text: "Create a new cluster, or join an existing one (create or join)", check: func(text string) error {
		q.joining = strings.EqualFold(text, "join")
		switch {
		case !q.joining && !strings.EqualFold(text, "create"):
			return badAnswer("enter create on the first host, and join on every further one")
		case !q.joining && q.Witness:
			return badAnswer("a witness cannot create a cluster; enter join")
		}
		return nil
	}})
	return err
}

func (q *questions) prompt(one question) (string, error) {
	if one.usual != "" {
		one.text += " [" + one.usual + "]"
	}
	fmt.Fprint(q.a.out, one.text+": ")
	line, err := q.readAnswer(one.secret)
	if q.a.ctx.Err() != nil {
		q.say("")
		return "", errInterrupted
	}
	if err != nil && (!errors.Is(err, io.EOF) || line == "") {
		q.say("")
		return "", errInputEnded
	}
	if one.secret {
		return strings.TrimRight(line, "\r\n"), nil
	}
	return cmp.Or(strings.TrimSpace(line), one.usual), nil
}

func (q *questions) readAnswer(secret bool) (string, error) {
	if f, ok := q.terminal(); ok && secret {
		defer q.say("")
		return readUnechoed(q.a.ctx, f)
	}
	return interruptibly(q.a.ctx, func() (string, error) { return q.in.ReadString('\n') })
}

// askDomain sets q.domain, unless it is known.
func (q *questions) askDomain(host string) (err error) {
	usual := ""
	if _, rest, _ := strings.Cut(host, "."); net.ParseIP(host) == nil && strings.Contains(rest, ".") {
		usual = rest
	}
	if q.joining {
		q.domain = cmp.Or(q.file.Domain, usual, "localhost") // it is only for the temporary certificate
	}
	if q.domain == "" {
		q.domain, err = q.ask(question{key: "domain", answer: q.file.Domain, text: "IM domain, as in NAME@DOMAIN", usual: usual, check: isDomain})
	}
	return err
}

// qualifiedHostName returns what hostname --fqdn prints, or else the plain host name.
func qualifiedHostName(ctx context.Context) string {
	host, _ := os.Hostname()
	if strings.Contains(host, ".") {
		return host
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	name, _ := net.DefaultResolver.LookupCNAME(ctx, host)
	if name = strings.TrimSuffix(name, "."); strings.Contains(name, ".") && !strings.HasPrefix(name, "localhost.") {
		return name
	}
	return host
}

func badAnswer(text string) error { return fault.New(fault.BadRequest, "setup", "", text) }

func isDomain(text string) error {
	if _, err := pki.ParseToken(text); err == nil {
		return badAnswer("this is a join token, not a domain; to join a cluster, run muster setup again and enter join")
	}
	if d, err := jid.Parse(text); err != nil || !d.IsDomain() {
		return badAnswer("enter a domain such as example.com")
	}
	return nil
}

func isHost(text string) error {
	if text == "" || strings.ContainsAny(text, " /:@") && net.ParseIP(text) == nil {
		return badAnswer("enter a host name or an IP address")
	}
	return nil
}

func isNodeName(text string) error {
	_, err := bootstrap.Parse(fmt.Appendf(nil, "name: %q", text))
	return err
}

func isJoinAddress(text string) error {
	if _, _, err := net.SplitHostPort(text); err != nil {
		return badAnswer("enter an address such as node1.example.com:7400")
	}
	return nil
}

func isJoinToken(text string) error {
	_, err := pki.ParseToken(text)
	return err
}

func isUserName(text string) error {
	if _, err := jid.New(text, "example.com", ""); text == "" || err != nil {
		return badAnswer("enter a user name without the domain")
	}
	return nil
}

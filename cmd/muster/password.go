package main

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"muster/auth"
	"muster/internal/fault"
	"muster/internal/format/text"
)

// maxSecret bounds a password or passphrase line, in bytes; SCRAM allows 1,024.
const maxSecret = 1024

// newPassword generates a password of at least 75 bits and minLength characters that is easy to read out and type.
func newPassword(minLength int) string {
	const letters = "abcdefghijkmnpqrstuvwxyz23456789" // 32, without l, o, 0, 1
	b := make([]byte, 5*max(3, minLength/6+1))         // groups of five, joined by hyphens
	_, _ = rand.Read(b)                                // never fails
	var out strings.Builder
	for i, c := range b {
		if i > 0 && i%5 == 0 {
			out.WriteByte('-')
		}
		out.WriteByte(letters[c%32])
	}
	return out.String()
}

// passwordPolicy fetches the cluster's policy, for passwords that the CLI generates or hashes itself.
func (a *app) passwordPolicy() (p auth.Policy, err error) {
	settings, err := a.settings("")
	for _, s := range settings {
		if s.Name == auth.MinPasswordLength.Name() {
			p.MinLength, err = strconv.Atoi(s.Value)
		}
	}
	return p, err
}

// readSecret asks for a secret: from the terminal without echo, else the first line of the input.
func (a *app) readSecret(prompt string) (string, error) {
	in, _ := text.NewReader(a.in, "") // UTF-8 is always known
	if f, ok := a.in.(*os.File); ok && isTerminal(f) {
		fmt.Fprint(a.errs, prompt+": ")
		typed, err := readUnechoed(a.ctx, f)
		fmt.Fprintln(a.errs)
		if a.ctx.Err() != nil {
			return "", fault.New(fault.NotAcceptable, "password", "", "interrupted")
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return "", fault.Wrap(err, fault.BadRequest, "password", "")
		}
		in = strings.NewReader(typed)
	}

	line, err := readLine(in)
	if err != nil {
		return "", err
	}
	if line == "" {
		return "", fault.New(fault.BadRequest, "password", "", "the "+prompt+" is empty")
	}
	return line, nil
}

// readLine reads one line without its end.
func readLine(r io.Reader) (string, error) {
	line, err := bufio.NewReaderSize(io.LimitReader(r, maxSecret+2), maxSecret+2).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fault.Wrap(err, fault.BadRequest, "password", "")
	}
	line = strings.TrimRight(line, "\r\n")
	if len(line) > maxSecret {
		return "", fault.New(fault.TooLarge, "password", "", "a secret must not exceed 1024 bytes")
	}
	return line, nil
}

// readSecretFile returns the first line of a file that holds a secret. Windows' editors mark a text
// and may save it in UTF-16; what they add is no part of the secret. literal is what the first
// release took for it in such a file, "" if that is the same. Unmarked files count as they are: a key may be any bytes.
func readSecretFile(path string) (secret, literal string, err error) {
	f, err := os.Open(path)
	if err != nil {
		return "", "", err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, 4*maxSecret))
	if err != nil {
		return "", "", err
	}
	converted, _ := text.NewReader(bytes.NewReader(raw), "") // UTF-8 is always known
	if secret, err = readLine(converted); err != nil {
		return "", "", err
	}
	first, _, _ := bytes.Cut(raw, []byte("\n"))
	literal = strings.TrimRight(string(first), "\r")
	if literal == secret {
		literal = ""
	}
	return secret, literal, nil
}

// passphrase returns a backup's passphrase: from file, from MUSTER_PASSPHRASE, or asked for, twice if it is new.
// older is another one that a backup may have, from the same file (readSecretFile).
func (a *app) passphrase(file string, isNew bool) (passphrase, older string, err error) {
	if file != "" {
		passphrase, older, err = readSecretFile(file)
		if _, ok := errors.AsType[*os.PathError](err); ok {
			err = &fault.Error{Code: fault.NotFound, Op: "passphrase", Subject: file, Text: "the passphrase file " + file + " cannot be read", Err: err}
		}
		if err == nil && passphrase == "" {
			err = fault.New(fault.BadRequest, "passphrase", file, "the first line of the passphrase file "+file+" is empty; put the passphrase on that line")
		}
		return passphrase, older, err
	}
	passphrase, err = a.askPassphrase(isNew)
	return passphrase, "", err
}

// askPassphrase returns the passphrase of the environment, or asks for it.
func (a *app) askPassphrase(isNew bool) (string, error) {
	if p := os.Getenv("MUSTER_PASSPHRASE"); p != "" {
		return p, nil
	}
	f, ok := a.in.(*os.File)
	if !ok || !isTerminal(f) {
		return "", fault.New(fault.BadRequest, "passphrase", "", "no passphrase: give --passphrase-file FILE or set MUSTER_PASSPHRASE")
	}
	p, err := a.readSecret("passphrase")
	if err != nil || !isNew {
		return p, err
	}
	again, err := a.readSecret("passphrase again")
	if err == nil && again != p {
		err = fault.New(fault.BadRequest, "passphrase", "", "the two entries do not match; type the same text at both prompts")
	}
	return p, err
}

// confirm asks a question at a terminal, whose answer has to be yes. Scripts are not asked.
func (a *app) confirm(question, undone string) error {
	f, ok := a.in.(*os.File)
	if !ok || !isTerminal(f) {
		return nil
	}
	fmt.Fprint(a.errs, question+" [y/N] ")
	line, err := interruptibly(a.ctx, func() (string, error) { return readLine(a.in) })
	if err != nil && a.ctx.Err() == nil { // an interruption is a no
		return err
	}
	if line = strings.ToLower(strings.TrimSpace(line)); line != "y" && line != "yes" {
		return fault.New(fault.NotAcceptable, "confirm", "", undone)
	}
	return nil
}

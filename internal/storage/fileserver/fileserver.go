// Package fileserver is an SFTP client that stores and reads copies of files.
//
// Callers: feature/filetransfer/files for its compliance copies, and internal/storage/backupstore. Invariants: a server with an unexpected
// host key receives neither data nor a password; a copy gets its final name only when it is complete and flushed; memory use does
// not grow with file size; a stalled server causes an error within minutes.
package fileserver

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"muster/internal/fault"
	"muster/internal/network/sockets"
	"muster/internal/outside"
	"muster/internal/security/fips"
)

const (
	dialTime  = 10 * time.Second
	stallTime = time.Minute // for the server to take or answer the next piece

	// The login must complete within loginTime, and an operation within requestTime plus the time that its data takes at minRate.
	loginTime   = time.Minute
	requestTime = 5 * time.Minute
	minRate     = 8 << 10 // bytes per second
)

// Place is where copies go, and how the server is known and entered.
type Place struct {
	Address  string             // sftp://muster@files.example.com/srv/muster
	HostKeys string             // as ssh-keyscan prints them
	Password string             // "": only the key is offered
	Key      ed25519.PrivateKey // with which the login is signed; nil: none
	Identity []byte             // a private key in an OpenSSH format, in place of Key

	HostKeySetting string // what holds HostKeys, for error messages; "": files.copies_host_key

	Protected bool // another cluster may own the files: nothing is written or deleted (fsm/restore.Pending)
	Shared    bool // several nodes may write the same name at once, so temporary names must be unique
}

var errProtected = fault.New(fault.NotAllowed, op, "", "a restored cluster changes nothing on the SFTP server until muster backup confirm-restore is run")

// Parse takes an address apart.
func Parse(address string) (user, host, dir string, err error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "sftp" || u.Hostname() == "" || u.User == nil || u.User.Username() == "" || u.RawQuery != "" || u.Fragment != "" {
		return "", "", "", errors.New("must be as sftp://muster@files.example.com/srv/muster")
	}
	if _, has := u.User.Password(); has {
		return "", "", "", errors.New("must have no password: muster file secret copies sets it")
	}
	port := u.Port()
	if port == "" {
		port = "22"
	}
	if dir = path.Clean(u.Path); dir == "." || dir == "/" {
		return "", "", "", errors.New("must name a folder, as sftp://muster@files.example.com/srv/muster; /~/muster is one below the user's own")
	}
	return u.User.Username(), net.JoinHostPort(u.Hostname(), port), strings.TrimPrefix(dir, "/~/"), nil
}

// ParseKeys reads host keys, a line each: as ssh-keyscan prints them, or without the host's name.
func ParseKeys(text string) (all []ssh.PublicKey, err error) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line))
		if _, rest, ok := strings.Cut(line, " "); err != nil && ok {
			key, _, _, _, err = ssh.ParseAuthorizedKey([]byte(rest))
		}
		if err != nil {
			return nil, errors.New("must be keys of a server, as ssh-keyscan prints them: ssh-ed25519 AAAA…")
		}
		all = append(all, key)
	}
	return all, nil
}

// KeyLine returns the public half of a key as authorized_keys has it.
func KeyLine(key ed25519.PrivateKey, comment string) (string, error) {
	public, err := ssh.NewPublicKey(key.Public())
	if err != nil {
		return "", err
	}
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(public))) + " " + comment, nil
}

// Server is a connection to the server. It is safe for concurrent use.
type Server struct {
	dir   string
	ssh   *ssh.Client
	sftp  *sftp.Client
	place Place
}

// Dial connects. did is told of each step and returns its error; nil: nobody is told.
func Dial(ctx context.Context, p Place, did func(step string, err error) error) (*Server, error) {
	if did == nil {
		did = func(_ string, err error) error { return err }
	}
	user, address, dir, err := Parse(p.Address)
	if err != nil {
		return nil, fault.New(fault.NotAcceptable, "copies.dial", p.Address, "the SFTP URL "+err.Error())
	}
	known, err := ParseKeys(p.HostKeys)
	if err != nil {
		return nil, fault.New(fault.NotAcceptable, "copies.dial", address, err.Error())
	}
	signers, err := p.signers()
	if err != nil {
		return nil, &fault.Error{Code: fault.BadRequest, Op: "copies.dial", Subject: address, Text: "the SSH private key is unusable: " + strings.TrimPrefix(err.Error(), "ssh: "), Err: err}
	}
	conn, err := (&sockets.Dialer{Timeout: dialTime}).DialContext(ctx, "tcp", address)
	if of := (*net.OpError)(nil); errors.As(err, &of) {
		err = of.Err
	}
	if err := did("connect to "+address, failed(address, err)); err != nil {
		return nil, err
	}
	var wrongKey error
	config := &ssh.ClientConfig{User: user, Timeout: dialTime, HostKeyAlgorithms: algorithms(known), Auth: []ssh.AuthMethod{ssh.PublicKeys(signers...)},
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			wrongKey = check(key, known, cmp.Or(p.HostKeySetting, "files.copies_host_key"))
			return wrongKey
		}}
	if fips.Enabled() {
		if err := restrictToFIPS(config, signers); err != nil {
			_ = conn.Close()
			return nil, did("log in as "+user, err)
		}
	}
	if p.Password != "" {
		config.Auth = append(config.Auth, ssh.Password(p.Password), ssh.KeyboardInteractive(func(_, _ string, questions []string, _ []bool) ([]string, error) {
			return slices.Repeat([]string{p.Password}, len(questions)), nil
		}))
	}
	ctx, cancel := context.WithTimeout(ctx, loginTime)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	c, channels, requests, err := ssh.NewClientConn(lively{conn}, address, config)
	if err != nil {
		_ = conn.Close()
		if wrongKey != nil {
			return nil, did("verify the host key", failed(address, wrongKey))
		}
		if err = failed(address, err); strings.Contains(err.Error(), "unable to authenticate") { // package ssh has no error value for it
			err = outside.Rejected.Mark(err)
		}
		return nil, did("log in as "+user, err)
	}
	s := &Server{dir: dir, place: p, ssh: ssh.NewClient(c, channels, requests)}
	if err := errors.Join(did("verify the host key", nil), did("log in as "+user, nil)); err != nil {
		return nil, err
	}
	s.sftp, err = sftp.NewClient(s.ssh, sftp.UseConcurrentWrites(true)) // what breaks off stays under another name
	if err := did("start the SFTP session", failed(address, err)); err != nil {
		_ = s.ssh.Close()
		return nil, err
	}
	return s, nil
}

func (p Place) signers() ([]ssh.Signer, error) {
	switch {
	case p.Identity != nil:
		signer, err := ssh.ParsePrivateKey(p.Identity)
		return []ssh.Signer{signer}, err
	case p.Key != nil:
		signer, err := ssh.NewSignerFromKey(p.Key)
		return []ssh.Signer{signer}, err
	}
	return nil, nil
}

// check recognises a server by its key.
func check(key ssh.PublicKey, known []ssh.PublicKey, setting string) error {
	if slices.ContainsFunc(known, func(k ssh.PublicKey) bool { return bytes.Equal(k.Marshal(), key.Marshal()) }) {
		return nil
	}
	line := strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
	if len(known) == 0 {
		return fmt.Errorf("no host key is configured. The server presents %s (%s); verify it, then set %s to it", line, ssh.FingerprintSHA256(key), setting)
	}
	return fmt.Errorf("the host key does not match %s: the server presents %s (%s). Its key has changed, or the connection is intercepted", setting, line, ssh.FingerprintSHA256(key))
}

// algorithms has the server show a key of a type that is known.
func algorithms(known []ssh.PublicKey) (all []string) {
	for _, k := range known {
		if k.Type() == ssh.KeyAlgoRSA {
			all = append(all, ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256)
		} else {
			all = append(all, k.Type())
		}
	}
	return all
}

// Remove removes a copy.
func (s *Server) Remove(name string) error {
	if s.place.Protected {
		return errProtected
	}
	defer s.limit(0).Stop()
	return failed(name, s.sftp.Remove(path.Join(s.dir, name)))
}

// limit closes the connection unless the timer is stopped in time for an operation on size bytes.
func (s *Server) limit(size int64) *time.Timer {
	return time.AfterFunc(requestTime+time.Duration(size/minRate)*time.Second, s.Close)
}

// Close ends the connection, whatever the server does.
func (s *Server) Close() { _, _ = s.ssh.Close(), s.sftp.Close() }

const op = "copies.write" // by which this package's faults are known

func failed(what string, err error) error {
	if err == nil {
		return nil
	}
	f := &fault.Error{Code: fault.Unavailable, Op: op, Subject: what, Text: what + ": " + strings.TrimPrefix(err.Error(), "ssh: "), Err: err}
	if refusal(err) {
		return outside.Refused.Mark(f)
	}
	return f
}

// refusal reports whether the server answered with an error about one path.
func refusal(err error) bool {
	if status, ok := errors.AsType[*sftp.StatusError](err); ok {
		return status.FxCode() != sftp.ErrSSHFxNoConnection && status.FxCode() != sftp.ErrSSHFxConnectionLost
	}
	_, network := errors.AsType[*os.SyscallError](err)
	return !network && (errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR))
}

// lively is a connection on which something has to move.
type lively struct{ net.Conn }

func (c lively) Write(b []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(stallTime)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

func (c lively) Read(b []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(stallTime)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

// Failed reports whether an error is the server's, and not that of who gave the content.
func Failed(err error) bool {
	f := (*fault.Error)(nil)
	return errors.As(err, &f) && f.Op == op
}

package client

import (
	"bytes"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"hash"
	"strconv"
	"strings"
	"sync"

	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
	"muster/internal/fault"
)

const (
	nsSASL  = "urn:ietf:params:xml:ns:xmpp-sasl"
	nsSASL2 = "urn:xmpp:sasl:2"
)

// maxIterations bounds the work that a server can ask of us.
const maxIterations = 1_000_000

// salted remembers PBKDF2 results: they depend only on password, salt and
// iterations, and computing them again at each login would load the machine
// more than the server's own work does.
var salted sync.Map

// exchange is the client's side of one run of a SASL mechanism.
type exchange struct {
	initial string
	respond func(challenge string) (string, error) // nil: the server sends no challenge
	verify  func(data string) error                // nil: the server proves nothing
}

// newExchange begins a mechanism. The user's password may be a token.
func newExchange(mechanism string, user target.User) (exchange, error) {
	secret := string(user.Password)
	switch mechanism {
	case "SCRAM-SHA-256":
		return scramExchange(sha256.New, user), nil
	case "SCRAM-SHA-1":
		return scramExchange(sha1.New, user), nil
	case "PLAIN":
		return exchange{initial: "\x00" + user.Local + "\x00" + secret}, nil
	case oneTimeMechanism:
		return exchange{initial: "userid=" + user.JID() + "\x00token=" + secret}, nil
	case tokenMechanism:
		return tokenExchange(user), nil
	}
	return exchange{}, fault.New(fault.BadRequest, "client.sasl", mechanism, "the mechanism must be SCRAM-SHA-1, SCRAM-SHA-256 or PLAIN")
}

// scramExchange follows RFC 5802.
func scramExchange(newHash func() hash.Hash, user target.User) exchange {
	nonce := rand.Text()
	bare := "n=" + escape(user.Local) + ",r=" + nonce
	var signature []byte
	return exchange{
		initial: "n,," + bare,
		respond: func(serverFirst string) (final string, err error) {
			final, signature, err = respond(newHash, string(user.Password), nonce, bare, serverFirst)
			return final, err
		},
		verify: func(serverFinal string) error { return checkSignature(serverFinal, signature) },
	}
}

// tokenExchange follows draft-schmaus-kitten-sasl-ht.
func tokenExchange(user target.User) exchange {
	token := []byte(user.Password)
	return exchange{
		initial: user.Local + "\x00" + string(mac(sha256.New, token, "Initiator")),
		verify: func(data string) error {
			if !hmac.Equal([]byte(data), mac(sha256.New, token, "Responder")) {
				return fault.New(fault.Forbidden, "client.login", user.JID(), "the server does not know the token")
			}
			return nil
		},
	}
}

// sasl authenticates as in RFC 6120 section 6.
func (c *Conn) sasl(user target.User, mechanism string, features []byte) error {
	x, err := newExchange(mechanism, user)
	if err != nil {
		return err
	}
	if mechanism != oneTimeMechanism && !bytes.Contains(features, []byte(">"+mechanism+"<")) {
		return refused("client.sasl", features)
	}

	if err := c.Send([]byte(`<auth xmlns='` + nsSASL + `' mechanism='` + mechanism + `'>` + encode(x.initial) + `</auth>`)); err != nil {
		return err
	}
	_, err = c.finish(x, nsSASL, "success")
	return err
}

// finish completes an exchange after its initial response, and returns <success/>. The mechanism's last data is in the
// element dataName.
func (c *Conn) finish(x exchange, namespace, dataName string) ([]byte, error) {
	if x.respond != nil {
		if err := c.answerChallenge(x, namespace); err != nil {
			return nil, err
		}
	}

	success, err := c.Expect("success")
	if err != nil || x.verify == nil {
		return success, err
	}
	data, err := decode(success, dataName)
	if err != nil {
		return nil, err
	}
	return success, x.verify(data)
}

func (c *Conn) answerChallenge(x exchange, namespace string) error {
	frame, err := c.Expect("challenge")
	if err != nil {
		return err
	}
	challenge, err := decode(frame, "challenge")
	if err != nil {
		return err
	}

	response, err := x.respond(challenge)
	if err != nil {
		return err
	}
	return c.Send([]byte(`<response xmlns='` + namespace + `'>` + encode(response) + `</response>`))
}

// respond computes the client-final message and the server signature to expect (RFC 5802 section 3).
func respond(newHash func() hash.Hash, password, nonce, bare, serverFirst string) (string, []byte, error) {
	fields := attributes(serverFirst)
	salt, err := base64.StdEncoding.DecodeString(fields["s"])
	if err != nil || len(salt) == 0 || !strings.HasPrefix(fields["r"], nonce) {
		return "", nil, malformedChallenge(serverFirst)
	}
	iterations, err := strconv.Atoi(fields["i"])
	if err != nil || iterations < 1 || iterations > maxIterations {
		return "", nil, malformedChallenge(serverFirst)
	}
	key, err := saltedPassword(newHash, password, salt, iterations)
	if err != nil {
		return "", nil, err
	}
	without := "c=biws,r=" + fields["r"]
	message := bare + "," + serverFirst + "," + without
	clientKey := mac(newHash, key, "Client Key")
	digest := newHash()
	digest.Write(clientKey)
	signature := mac(newHash, digest.Sum(nil), message)
	proof := make([]byte, len(clientKey))
	subtle.XORBytes(proof, clientKey, signature)
	server := mac(newHash, mac(newHash, key, "Server Key"), message)
	return without + ",p=" + base64.StdEncoding.EncodeToString(proof), server, nil
}

func saltedPassword(newHash func() hash.Hash, password string, salt []byte, iterations int) ([]byte, error) {
	size := newHash().Size()
	id := strconv.Itoa(size) + "\x00" + strconv.Itoa(iterations) + "\x00" + string(salt) + "\x00" + password
	if key, ok := salted.Load(id); ok {
		return key.([]byte), nil
	}
	key, err := pbkdf2.Key(newHash, password, salt, iterations, size)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "client.sasl", "")
	}
	salted.Store(id, key)
	return key, nil
}

// checkSignature checks that the server knows the password's verifier too.
func checkSignature(final string, signature []byte) error {
	got, err := base64.StdEncoding.DecodeString(attributes(final)["v"])
	if err != nil || !hmac.Equal(got, signature) {
		return fault.New(fault.Forbidden, "client.sasl", "", "the server's SCRAM signature is wrong")
	}
	return nil
}

func mac(newHash func() hash.Hash, key []byte, message string) []byte {
	h := hmac.New(newHash, key)
	h.Write([]byte(message))
	return h.Sum(nil)
}

// attributes splits "r=...,s=...,i=..." (RFC 5802 section 5).
func attributes(message string) map[string]string {
	fields := make(map[string]string)
	for part := range strings.SplitSeq(message, ",") {
		if name, value, ok := strings.Cut(part, "="); ok {
			fields[name] = value
		}
	}
	return fields
}

// escape replaces the two characters that a SCRAM user name must not hold.
func escape(name string) string {
	return strings.NewReplacer("=", "=3D", ",", "=2C").Replace(name)
}

func encode(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

// decode returns the text that an element of frame carries in base64.
func decode(frame []byte, name string) (string, error) {
	text, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(wire.Text(frame, name))))
	if err != nil {
		return "", fault.Wrap(err, fault.BadRequest, "client.sasl", name)
	}
	return string(text), nil
}

func malformedChallenge(message string) error {
	return fault.New(fault.BadRequest, "client.sasl", "", "the server's SCRAM challenge is malformed: "+message)
}

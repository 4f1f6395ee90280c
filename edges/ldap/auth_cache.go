package ldap

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
)

// Limits of what is remembered.
const (
	maxRemembered = 65_536          // verdicts at once, about 12 MiB
	wrongMemory   = 5 * time.Minute // for which a wrong password is not sent again: an old phone that tries it each minute would lock its owner out of everything
)

// memory holds what the directory said of passwords for a while. It knows them by a hash whose key ends with the process.
type memory struct {
	key  [32]byte
	mu   *sync.Mutex
	said map[[32]byte]verdict
}

type verdict struct {
	person Person
	err    error // nil: the password is right
	until  time.Time
}

func newMemory() memory {
	m := memory{mu: new(sync.Mutex), said: map[[32]byte]verdict{}}
	rand.Read(m.key[:])
	return m
}

func (m *memory) tag(who jid.JID, epoch uint64, password string) (tag [32]byte) {
	h := hmac.New(sha256.New, m.key[:])
	h.Write(binary.BigEndian.AppendUint64(nil, epoch))
	h.Write([]byte(who.String() + "\x00" + password)) // an address holds no NUL
	h.Sum(tag[:0])
	return tag
}

func (m *memory) recall(tag [32]byte) (Person, error, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v, ok := m.said[tag]
	if !ok || !time.Now().Before(v.until) {
		return Person{}, nil, false
	}
	return v.person, v.err, true
}

// keep remembers a verdict. What may change at any moment (an account that is locked, a server that is away) is none.
func (m *memory) keep(tag [32]byte, p Person, err error, right time.Duration) {
	now := time.Now()
	v := verdict{p, err, now.Add(right)}
	if err != nil {
		if !fault.Is(err, fault.Unauthorized) || fault.Public(err) == reasons["775"].text {
			return
		}
		v.until = now.Add(min(wrongMemory, right))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.said) >= maxRemembered {
		for t, old := range m.said { // order: any will do where all are fresh
			if now.After(old.until) || len(m.said) >= maxRemembered {
				delete(m.said, t)
			}
		}
	}
	m.said[tag] = v
}

// forget forgets everything.
func (m *memory) forget() {
	m.mu.Lock()
	defer m.mu.Unlock()
	clear(m.said)
}

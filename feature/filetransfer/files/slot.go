package files

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"

	"muster/internal/fault"
)

// slotTime is how long a client has to begin with the file that it asked for.
const slotTime = time.Hour

// slot is the right to put one file. It is in the address that the client gets, so that every node knows it.
type slot struct {
	ID    string `json:"i"`
	Owner string `json:"o"`
	Size  int64  `json:"s"`
	Type  string `json:"t"`
	Until int64  `json:"u"` // Unix seconds

	Login string `json:"l"` // see loginMark
}

var (
	letters = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)
	sealed  = base64.RawURLEncoding
)

// An id is random, and ends with a mark by which a node knows it from a guess.
const (
	randomID = 15 // bytes: 120 bits
	markID   = 5
)

func (f *Feature) mac(what string, text []byte) []byte {
	m := hmac.New(sha256.New, f.means.Key)
	m.Write([]byte(what))
	m.Write(text)
	return m.Sum(nil)
}

func (f *Feature) newID() string {
	b := make([]byte, randomID, randomID+markID)
	_, _ = rand.Read(b) // never fails
	return letters.EncodeToString(append(b, f.mac("id", b)[:markID]...))
}

// ours reports whether the cluster has made an id.
func (f *Feature) ours(id string) bool {
	b, err := letters.DecodeString(id)
	return err == nil && len(b) == randomID+markID && hmac.Equal(b[randomID:], f.mac("id", b[:randomID])[:markID])
}

func (f *Feature) seal(s slot) string {
	b, _ := json.Marshal(s) // texts and numbers
	return sealed.EncodeToString(b) + "." + sealed.EncodeToString(f.mac("slot", b))
}

// unseal returns the slot that an address has; Forbidden if there is none, or if it is too late.
func (f *Feature) unseal(id, text string) (s slot, err error) {
	body, mark, _ := strings.Cut(text, ".")
	b, err1 := sealed.DecodeString(body)
	m, err2 := sealed.DecodeString(mark)
	switch {
	case err1 != nil, err2 != nil, !hmac.Equal(m, f.mac("slot", b)), json.Unmarshal(b, &s) != nil, s.ID != id:
		return slot{}, fault.New(fault.Forbidden, "file.put", id, "invalid upload URL; use the PUT URL of the upload slot")
	case time.Now().Unix() > s.Until:
		return slot{}, fault.New(fault.Forbidden, "file.put", id, "the upload slot has expired; request a new one")
	}
	return s, nil
}

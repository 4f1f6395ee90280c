package ldap

import (
	"bytes"
	"errors"

	"github.com/go-ldap/ldap/v3"
)

// The BER tags that a listing reads (RFC 4511 section 4.5.2).
const (
	tagInteger  = 0x02
	tagString   = 0x04
	tagSequence = 0x30
	tagSet      = 0x31
	tagEntry    = 0x64
)

const (
	longLength     = 0x80 // in the first length octet; its other bits count the octets that follow
	maxLengthBytes = 8
)

var errMalformed = errors.New("the LDAP server sent a malformed or oversized response")

// headerSize returns the size of an element's tag and length, from its first two bytes.
func headerSize(b []byte) int {
	if b[1]&longLength == 0 {
		return 2
	}
	return 2 + int(b[1]&^longLength)
}

// contentSize returns the length in an element's header. LDAP forbids the indefinite form (RFC 4511 section 5.1), and
// Active Directory pads the long one, which a DER parser would reject.
func contentSize(header []byte) (size int, ok bool) {
	if header[1]&longLength == 0 {
		return int(header[1]), true
	}

	octets := header[2:]
	for _, b := range octets {
		size = size<<8 | int(b)
		if size > maxAnswer {
			return 0, false
		}
	}
	return size, len(octets) > 0 && len(octets) <= maxLengthBytes
}

// cutElement splits off the first element of b, which must have the tag.
func cutElement(b []byte, tag byte) (content, rest []byte, ok bool) {
	if len(b) < 2 || b[0] != tag || len(b) < headerSize(b) {
		return nil, nil, false
	}

	header, b := b[:headerSize(b)], b[headerSize(b):]
	size, ok := contentSize(header)
	if !ok || size > len(b) {
		return nil, nil, false
	}
	return b[:size:size], b[size:], true
}

// encodedEntry is the content of a SearchResultEntry as the server sent it.
type encodedEntry []byte

// dn returns the entry's DN; nil if it is malformed.
func (b encodedEntry) dn() []byte {
	dn, _, _ := cutElement(b, tagString)
	return dn
}

// decode returns an entry that shares no memory with b.
func (b encodedEntry) decode() (*ldap.Entry, error) {
	dn, rest, _ := cutElement(bytes.Clone(b), tagString)
	list, _, ok := cutElement(rest, tagSequence)

	e := &ldap.Entry{DN: string(dn)}
	for ok && len(list) > 0 {
		var a *ldap.EntryAttribute
		a, list, ok = cutAttribute(list)
		e.Attributes = append(e.Attributes, a)
	}
	if !ok {
		return nil, errMalformed
	}
	return e, nil
}

func cutAttribute(list []byte) (a *ldap.EntryAttribute, rest []byte, ok bool) {
	attribute, rest, _ := cutElement(list, tagSequence)
	name, attribute, _ := cutElement(attribute, tagString)
	values, _, ok := cutElement(attribute, tagSet)

	a = &ldap.EntryAttribute{Name: string(name)}
	for ok && len(values) > 0 {
		var value []byte
		value, values, ok = cutElement(values, tagString)
		a.Values = append(a.Values, string(value))
		a.ByteValues = append(a.ByteValues, value)
	}
	return a, rest, ok
}

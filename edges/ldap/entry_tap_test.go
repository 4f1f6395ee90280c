package ldap

import (
	"bytes"
	"io"
	"net"
	"reflect"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/go-ldap/ldap/v3"
)

// element encodes with a length of four octets, as Active Directory does.
func element(tag byte, parts ...[]byte) []byte {
	content := slices.Concat(parts...)
	n := len(content)
	return append([]byte{tag, longLength | 4, byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)}, content...)
}

func entryElement(dn, attribute, value string) []byte {
	values := element(tagSet, element(tagString, []byte(value)))
	return element(tagEntry, element(tagString, []byte(dn)), element(tagSequence, element(tagSequence, element(tagString, []byte(attribute)), values)))
}

func response(id byte, parts ...[]byte) []byte {
	return element(tagSequence, []byte{tagInteger, 1, id}, slices.Concat(parts...))
}

type readerConn struct {
	net.Conn
	io.Reader
}

func (c readerConn) Read(p []byte) (int, error) { return c.Reader.Read(p) }

// tapped returns what a tap captures of a stream, and what it passes on.
func tapped(stream []byte) (captured, passed []byte, err error) {
	tap := &entryTap{Conn: readerConn{Reader: iotest.OneByteReader(bytes.NewReader(stream))}, below: new(burstConn)}
	captured = tap.capture(nil, false, func() { passed, err = io.ReadAll(tap) })
	return captured, passed, err
}

func TestEntryTap(t *testing.T) {
	ann, late := entryElement("cn=ann", "uid", "ann"), response(1, entryElement("cn=bo", "uid", "bo"))
	done, referral, controls := response(2, element(0x65)), response(2, element(0x73)), element(0xa0)
	for name, c := range map[string]struct {
		stream, captured, passed [][]byte
		err                      error
	}{
		"entries":                {[][]byte{response(2, ann), referral, response(2, ann, controls), done}, [][]byte{ann, ann}, [][]byte{referral, done}, nil},
		"a late entry first":     {[][]byte{late, done}, nil, [][]byte{done}, nil},
		"a late entry among":     {[][]byte{response(2, ann), late, done}, [][]byte{ann}, [][]byte{late, done}, nil},
		"cut short":              {[][]byte{late[:10]}, nil, nil, io.ErrUnexpectedEOF},
		"an indefinite length":   {[][]byte{{tagSequence, longLength, 0, 0}}, nil, nil, errMalformed},
		"larger than an allowed": {[][]byte{{tagSequence, longLength | 4, 0x7f, 0, 0, 0}}, nil, nil, errMalformed},
	} {
		captured, passed, err := tapped(slices.Concat(c.stream...))
		if !bytes.Equal(captured, slices.Concat(c.captured...)) || !bytes.Equal(passed, slices.Concat(c.passed...)) || err != c.err {
			t.Errorf("%s: captured %q, passed %q, %v", name, captured, passed, err)
		}
	}
}

// FuzzEncodedEntry: an entry is decoded as it was encoded, and no stream causes a panic.
func FuzzEncodedEntry(f *testing.F) {
	f.Add("cn=ann", "uid", "ann", response(1, entryElement("cn=bo", "uid", "bo")))
	f.Add("", "objectGUID", "\x00\xff", response(1, element(tagEntry, element(tagString), element(tagSequence, []byte{tagSequence, 9}))))
	f.Fuzz(func(t *testing.T, dn, attribute, value string, stream []byte) {
		content, _, _ := cutElement(entryElement(dn, attribute, value), tagEntry)
		got, err := encodedEntry(content).decode()
		if want := ldap.NewEntry(dn, map[string][]string{attribute: {value}}); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("decoded %+v, %v", got, err)
		}

		for rest, _, _ := tapped(stream); len(rest) > 0; {
			var ok bool
			content, rest, ok = cutElement(rest, tagEntry)
			if !ok {
				t.Fatal("captured something other than entries")
			}
			_, _ = encodedEntry(content).decode()
		}
	})
}

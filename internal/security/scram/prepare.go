package scram

import (
	"unicode/utf8"

	"github.com/xdg-go/stringprep"
	"golang.org/x/text/secure/precis"

	"muster/internal/fault"
)

// Clients prepare a password before they hash it, and not all do so in the same
// way: RFC 5802 section 2.2 wants SASLprep (RFC 4013), which makes "2" of "²" and
// "a" of "ａ"; others send it as it was typed. A verifier holds the keys of the
// typed form, and those of the other one where the two differ.

// prepared is SASLprep as clients apply it: characters that came after Unicode 3.2
// pass, and the order of right-to-left text is nobody's business here.
var prepared = stringprep.Profile{Mappings: stringprep.SASLprep.Mappings, Normalize: true, Prohibits: []stringprep.Set{
	stringprep.TableC1_2, stringprep.TableC2_1, stringprep.TableC2_2, stringprep.TableC3, stringprep.TableC4,
	stringprep.TableC5, stringprep.TableC6, stringprep.TableC7, stringprep.TableC8, stringprep.TableC9,
}}

// forms are what may be hashed of one password.
type forms struct {
	typed string // by the OpaqueString profile (RFC 8265 section 4.2): as it was typed, in one encoding
	other string // by SASLprep, if that differs; else ""
}

// formsOf returns the forms of a password. The error is a fault with code NotAcceptable.
func formsOf(password string) (f forms, err error) {
	if len(password) > MaxPassword {
		return f, fault.New(fault.NotAcceptable, "scram.prepare", "", "a password must not exceed 1024 bytes")
	}
	var typedErr, otherErr error
	f.typed, typedErr = precis.OpaqueString.String(password)
	if f.other, otherErr = prepared.Prepare(password); otherErr != nil || f.other == f.typed {
		f.other = ""
	}
	if typedErr != nil { // a soft hyphen, or the selector behind a symbol: SASLprep leaves them out
		f.typed, f.other = f.other, ""
	}
	if f.typed == "" || !utf8.ValidString(password) {
		return forms{}, fault.New(fault.NotAcceptable, "scram.prepare", "", "the password is empty or contains prohibited characters")
	}
	return f, nil
}

// Length returns the number of characters in the shortest form of a password that logs in. A password that is empty,
// too long, or has characters that no client can send is refused with a NotAcceptable fault.
func Length(password string) (int, error) {
	f, err := formsOf(password)
	n := utf8.RuneCountInString(f.typed)
	if f.other != "" {
		n = min(n, utf8.RuneCountInString(f.other))
	}
	return n, err
}

package fault

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"muster/internal/phrase"
)

// Declared is an error of a log handler. The state machine stores its key and arguments instead of its text, so a
// later release may reword the text.
type Declared struct {
	key  string
	code Code
	text phrase.Pattern
}

var declared = map[string]*Declared{} // written only during package initialization

// Declare declares a log handler's error, in a package-level variable. format has %s for each argument. After a
// release, the key, the code and the order of the arguments must not change.
func Declare(key string, code Code, format string) *Declared {
	if declared[key] != nil || key == "" || strings.Contains(key, " ") {
		panic("fault: the key " + strconv.Quote(key) + " is malformed or declared twice")
	}
	declared[key] = &Declared{key, code, phrase.Compile(format)}
	return declared[key]
}

// storedMark starts a stored key. No text starts with it.
const storedMark = "\x00"

// New returns the fault. Its Op is the key.
func (d *Declared) New(subject string, args ...string) *Error {
	stored, values := storedMark+d.key, make([]any, len(args))
	for i, arg := range args {
		stored, values[i] = stored+" "+strconv.Quote(arg), arg
	}
	return &Error{Code: d.code, Op: d.key, Subject: subject, Text: d.text.Text(values...), stored: stored}
}

// Stored returns what the state machine stores of a handler's error: the key and arguments of a declared one,
// otherwise the text.
func Stored(err error) string {
	if f, ok := errors.AsType[*Error](err); ok && f.stored != "" {
		return f.stored
	}
	return Public(err)
}

// reasonMark starts a stored Reason, which may be empty. No text starts with it.
const reasonMark = "\x01"

// StoredWithoutText is Stored, with the Reason in place of an undeclared error's text.
func StoredWithoutText(err error) string {
	if stored := Stored(err); strings.HasPrefix(stored, storedMark) {
		return stored
	}
	return reasonMark + string(ReasonOf(Reword(err)))
}

// FromStored is the inverse of Stored and StoredWithoutText. If the key is no longer declared with these arguments,
// the text shows both.
func FromStored(code Code, op, stored string) *Error {
	if reason, ok := strings.CutPrefix(stored, reasonMark); ok {
		return New(code, op, "", textFor(code, Reason(reason)))
	}

	coded, ok := strings.CutPrefix(stored, storedMark)
	if !ok {
		return New(code, op, "", stored)
	}
	key, rest, _ := strings.Cut(coded, " ")
	var args []any
	for reader := strings.NewReader(rest); reader.Len() > 0; {
		var arg string
		if _, err := fmt.Fscanf(reader, "%q", &arg); err != nil { // truncated when it was stored
			break
		}
		args = append(args, arg)
	}
	if d := declared[key]; d != nil && d.text.Args() == len(args) {
		return New(code, op, "", d.text.Text(args...))
	}
	return New(code, op, "", coded)
}

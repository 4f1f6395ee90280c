// Package fileid separates the public ID of an uploaded file from its download key.
//
// The key is the 32 base32 characters in the file's URL, and the file's name in the state and in storage.
// The public ID is the first 12. That leaves 100 bits secret, needs no index, and works for files of all releases.
//
// Callers: whatever shows a file in a list, log or alarm. Invariants: nothing is looked up by a longer prefix
// than the public ID, since the answers would reveal a key character by character.
package fileid

import (
	"bytes"
	"iter"
	"regexp"
	"strings"
)

// Lengths in characters.
const (
	KeyLength    = 32
	PublicLength = 12
)

// Public returns the public ID of a download key.
func Public(key string) string { return key[:min(len(key), PublicLength)] }

// Matches reports whether id is the key or its public ID.
func Matches(key, id string) bool { return id == key || id == Public(key) }

// Path precedes the key in a file's URL.
const Path = "/files/"

// Linked yields the key of each file URL in a text.
func Linked(text []byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := text; ; {
			_, rest, _ = bytes.Cut(rest, []byte(Path))
			if len(rest) < KeyLength {
				return
			}

			key := string(rest[:KeyLength])
			if strings.Trim(key, "abcdefghijklmnopqrstuvwxyz234567") == "" && !yield(key) {
				return
			}
		}
	}
}

// word matches candidates for a key, with the suffix that marks a JID or a truncated text.
var word = regexp.MustCompile(`[a-z0-9]{13,}(@|…|\.\.\.)?`)

// Redact replaces each download key in a text with its public ID, also one that was truncated with an ellipsis.
// It recognizes keys by their form, so it is meant for texts about files.
func Redact(text string) string {
	return word.ReplaceAllStringFunc(text, func(w string) string {
		key := strings.TrimRight(w, ".…")
		truncated := key != w
		if strings.ContainsAny(key, "0189@") || len(key) < KeyLength && !truncated {
			return w
		}
		return Public(key) + w[len(key):]
	})
}

// RedactAudit redacts a text of an audit entry if it belongs to a file operation, which accepts keys and URLs as input.
func RedactAudit(operation, text string) string {
	if !strings.HasPrefix(operation, "file.") {
		return text
	}
	return Redact(text)
}

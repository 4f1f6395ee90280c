package peerlink

import (
	"bytes"
	"encoding/binary"
	"io"
	"strings"
	"unicode"

	"muster/internal/fault"
)

// maxErrorText bounds an error text from a peer, in bytes.
const maxErrorText = 1000

// WriteFrame writes a tag byte, a 32-bit length and the payload.
func WriteFrame(w io.Writer, tag byte, payload []byte) error {
	b := binary.BigEndian.AppendUint32(append(make([]byte, 0, 5+len(payload)), tag), uint32(len(payload)))
	_, err := w.Write(append(b, payload...))
	return err
}

// ReadFrame reads a frame whose payload has at most limit bytes. It never reads beyond the frame.
func ReadFrame(r io.Reader, limit int) (tag byte, payload []byte, err error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	size := int64(binary.BigEndian.Uint32(head[1:]))
	if size > int64(limit) {
		return 0, nil, fault.New(fault.TooLarge, "peer.read", "", "the peer sent an oversized frame; check that both clusters run compatible releases")
	}
	var b bytes.Buffer // grows with what arrives, not with what was announced
	if _, err := io.CopyN(&b, r, size); err != nil {
		return 0, nil, err
	}
	return head[0], b.Bytes(), nil
}

// WriteReply writes a result, or the code and public text of a failure.
func WriteReply(w io.Writer, result []byte, failure error) error {
	if failure != nil {
		return WriteFrame(w, byte(fault.CodeOf(failure)), []byte(fault.Public(failure)))
	}
	return WriteFrame(w, 0, result)
}

// ReadReply reads what WriteReply wrote. failure is the other side's fault; after err the connection is unusable.
func ReadReply(r io.Reader, limit int) (result []byte, failure, err error) {
	code, payload, err := ReadFrame(r, limit)
	if err != nil || code == 0 {
		return payload, nil, err
	}
	text := strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) { // the text reaches terminals and logs
			return ' '
		}
		return r
	}, string(payload[:min(len(payload), maxErrorText)]))
	return nil, fault.New(fault.Code(code), "peer.call", "", text), nil
}

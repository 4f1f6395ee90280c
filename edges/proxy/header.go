package proxy

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"

	proxyproto "github.com/pires/go-proxyproto"
)

// Sizes in bytes.
const (
	signatureSize = 12  // of v2; every v1 header is longer
	maxV1Size     = 107 // by the specification
	v2FixedSize   = 16  // ends with the length of the rest
)

// errNoData means that the peer sent nothing, as a TCP health check does.
var errNoData = errors.New("no data")

// readHeader consumes a PROXY header and returns the client's address. That is nil for the proxy's own
// connections (LOCAL, UNKNOWN) and for clients that did not use TCP.
func readHeader(r io.Reader) (*net.TCPAddr, error) {
	raw, err := readFrame(r)
	if err != nil {
		return nil, err
	}
	h, err := proxyproto.Read(bufio.NewReaderSize(bytes.NewReader(raw), len(raw)))
	if err != nil || h.Command.IsLocal() {
		return nil, err
	}
	client, _ := h.SourceAddr.(*net.TCPAddr)
	return client, nil
}

// readFrame reads exactly the header's bytes. The library's listener reads ahead, and the XMPP edge, which
// polls the socket directly, would never see buffered data.
func readFrame(r io.Reader) ([]byte, error) {
	raw := make([]byte, 0, maxV1Size)
	more := func(n int) error {
		have := len(raw)
		raw = append(raw, make([]byte, n)...)
		got, err := io.ReadFull(r, raw[have:])
		if have+got == 0 {
			return errNoData
		}
		return err
	}
	err := more(signatureSize)
	switch {
	case err != nil:
	case bytes.HasPrefix(raw, proxyproto.SIGV1):
		for err == nil && raw[len(raw)-1] != '\n' && len(raw) < maxV1Size {
			err = more(1)
		}
	case bytes.Equal(raw, proxyproto.SIGV2):
		if err = more(v2FixedSize - signatureSize); err == nil {
			err = more(int(binary.BigEndian.Uint16(raw[v2FixedSize-2:])))
		}
	default:
		err = proxyproto.ErrNoProxyProtocol
	}
	return raw, err
}

package acme

import (
	"testing"

	"muster/internal/rpc"
)

func TestWithdrawalIsNoStatusRequest(t *testing.T) {
	for body, sent := range map[string]*challenges{"": nil, "null": new(challenges), `{"a":"b"}`: {"a": "b"}} {
		received, err := rpc.Decode[*challenges]([]byte(body))
		if got := rpc.Encode(sent); string(got) != body || err != nil || (received == nil) != (sent == nil) {
			t.Errorf("%q: sent as %q, received as %v, %v", body, got, received, err)
		}
	}
}

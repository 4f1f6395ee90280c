package jabber

import "testing"

func TestRevocationCoversAllEncodings(t *testing.T) {
	known := []tokenRecord{{Content: contentDigest("aA.cA.cw"), Grant: "old"}}
	for token, want := range map[string]bool{
		"aA.cA.cw": true, "aA.cA.cw==": true, "aA.cA.cx": true, "aB.cA==.cw": true, "aA.cA.cw.": true,
		"aA.cQ.cw": false, "opaque": false,
	} {
		if got := (tokenRecord{Content: contentDigest(token), Grant: "new"}).revoked(known); got != want {
			t.Errorf("%s: revoked is %v", token, got)
		}
	}
}

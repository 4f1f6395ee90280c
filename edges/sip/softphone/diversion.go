package softphone

import (
	"slices"
	"strings"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/wire"
	"muster/internal/model/softphone"
)

// maxDiversions bounds the dial plan lookups for one call.
const maxDiversions = 12

// diversionsOf returns the parties that have forwarded a call, beginning with the one that was dialed (RFC 5806).
func diversionsOf(r *sip.Request) (all []softphone.Caller) {
	for _, value := range slices.Backward(wire.Values(r, "Diversion")) {
		if len(all) == maxDiversions {
			break
		}

		var party softphone.Caller
		if strings.TrimSpace(value) != "" {
			addIdentity(&party, value)
			all = append(all, party)
		}
	}
	return all
}

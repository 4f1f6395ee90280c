package softphone

import (
	"regexp"
	"slices"
	"strings"
)

// emergencyNumbers recognizes the spellings of emergency numbers.
type emergencyNumbers struct {
	numbers, prefixes []string
	// internal reports whether a number is a user's line or the voicemail pilot, such as the extension 9112.
	internal func(number string) bool
}

func (f *Feature) emergencyNumbers() emergencyNumbers {
	live := f.r.Live()
	return emergencyNumbers{strings.Fields(live.String(setEmergency)), strings.Fields(live.String(setPrefixes)),
		func(number string) bool { return number == live.String(setPilot) || f.HasLine(number) }}
}

// has reports whether a number is an emergency number, alone or after an outside-line prefix. A # only ends dialing.
func (e emergencyNumbers) has(number string) bool {
	number = strings.TrimRight(number, "#")
	return slices.Contains(e.numbers, number) || slices.ContainsFunc(e.prefixes, func(prefix string) bool {
		rest, ok := strings.CutPrefix(number, prefix)
		return ok && slices.Contains(e.numbers, rest) && !e.internal(number)
	})
}

// serviceCode is a code such as *67 or #31#, which withholds the caller's number.
var serviceCode = regexp.MustCompile(`^[*#]\d\d[*#]?`)

// maxCountryCode is the length of the longest country code (E.164).
const maxCountryCode = 3

// internationalPrefixes precede a country code.
var internationalPrefixes = []string{"+", "00", "011"}

// resembles is has, also after a service code, an international prefix and a country code, or 1 on an outside line. A PBX
// may take those for an emergency call, but they may also mean something else, such as forwarding all calls to that number.
func (e emergencyNumbers) resembles(number string) bool {
	number = serviceCode.ReplaceAllString(strings.TrimRight(number, "#"), "")
	spelled := e.abroad(number) || slices.ContainsFunc(e.prefixes, func(prefix string) bool {
		rest, ok := strings.CutPrefix(number, prefix)
		return ok && (e.abroad(rest) || strings.HasPrefix(rest, "1") && slices.Contains(e.numbers, rest[1:]))
	})
	return spelled && !e.internal(number) || e.has(number)
}

// abroad reports whether a number is an emergency number after an international prefix, with or without a country code.
func (e emergencyNumbers) abroad(number string) bool {
	for _, prefix := range internationalPrefixes {
		rest, international := strings.CutPrefix(number, prefix)
		for code := 0; international && code <= min(maxCountryCode, len(rest)); code++ {
			if slices.Contains(e.numbers, rest[code:]) {
				return true
			}
		}
	}
	return false
}

// all lists the numbers for which has is true.
func (e emergencyNumbers) all() []string {
	all := slices.Clone(e.numbers)
	for _, prefix := range e.prefixes {
		for _, number := range e.numbers {
			if e.has(prefix + number) {
				all = append(all, prefix+number)
			}
		}
	}
	return all
}

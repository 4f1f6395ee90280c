package softphone

import (
	"errors"
	"regexp"
	"strings"

	"muster/fsm/config"
	"muster/internal/sip/csta"
)

var (
	setEnabled = config.Bool("softphone.enabled", false, config.Cluster,
		"Let users call phone numbers from the web chat and other Jingle clients, and receive calls to their lines, through a SIP trunk. Turning this off also ends the calls in progress.")
	setGroups = config.String("softphone.groups", "", nil, config.Cluster,
		"User groups whose members may use the softphone, as comma-separated names or IDs. Empty: all users who have a line.").Items(",")
	setAllowed = config.String("softphone.allowed_numbers", "", checkPatterns, config.Cluster,
		"Number patterns that all softphone users may call and transfer to, such as 8XXX or +1[2-9]!. X is one digit, ! is one or more digits. Empty: none.").List(config.Spaces)
	setGroupNumbers = config.String("softphone.group_numbers", "", checkGroupNumbers, config.Cluster,
		"Additional number patterns for the members of user groups, as comma-separated entries GROUP=PATTERN PATTERN, such as Sales=+! 9011!. Empty: none.").Items(",")
	setBlocked = config.String("softphone.blocked_numbers", "", checkPatterns, config.Cluster,
		"Number patterns that no softphone user may call, even if an allowed pattern matches, such as +1900!. Empty: none.").List(config.Spaces)
	setUserCalls = config.Int("softphone.max_calls_per_user", 2, 1, 16, config.Cluster,
		"Maximum number of simultaneous softphone calls per user, including those that are ringing.")
	setCallWaiting = config.Bool("softphone.call_waiting", false, config.Cluster,
		"Let a second call ring in the web chat during a call, if one of the two is a telephone call. Otherwise the second caller gets a busy signal.")
	setClusterCalls = config.Int("softphone.max_calls", 200, 1, 20_000, config.Cluster,
		"Maximum number of simultaneous softphone calls in the cluster, including those that are ringing.")

	setEmergency = config.String("softphone.emergency_numbers", "000 110 112 118 119 120 911 999", checkDigits, config.Cluster,
		"Emergency numbers, without an outside-line prefix. The softphone refuses them and tells the user to use a phone, unless softphone.route_emergency_calls is on. Empty: none.").List(config.Spaces)
	setPrefixes = config.String("softphone.outside_prefixes", "0 9", checkDigits, config.Cluster,
		"Outside-line prefixes after which the softphone also recognizes an emergency number, such as 9 for 9911. Empty: none.").List(config.Spaces)
	setRouteEmergency = config.Bool("softphone.route_emergency_calls", false, config.Cluster,
		"Send emergency calls to the SIP trunk, regardless of number patterns and call limits. No location is sent, so responders may be directed to the address of the user's line.")

	setPilot = config.String("softphone.voicemail_pilot", "", checkNumber, config.Cluster,
		"Voicemail pilot number, which the web chat's voicemail button dials. All softphone users may call it, and Muster subscribes to their message counts at the trunk. Empty: no button and no subscriptions.")
)

func checkPatterns(text string) error {
	_, err := csta.CompilePatterns(text)
	return err
}

func checkGroupNumbers(text string) error {
	_, err := parseGroupNumbers(text)
	return err
}

var digitLists = regexp.MustCompile(`^\s*(\d{1,15}(\s+|$))*$`)

func checkDigits(text string) error {
	if !digitLists.MatchString(text) || len(strings.Fields(text)) > 64 {
		return errors.New("must be a list of at most 64 numbers that consist of digits")
	}
	return nil
}

func checkNumber(text string) error {
	if number, _ := csta.ParseNumber(text); number != text {
		return errors.New("must consist of digits, * and #, with an optional leading +")
	}
	return nil
}

// groupNumbers are the patterns that the members of a group may call.
type groupNumbers struct {
	group   string
	numbers *regexp.Regexp
}

func parseGroupNumbers(text string) (all []groupNumbers, _ error) {
	for _, item := range config.SplitItems(text) {
		group, patterns, _ := strings.Cut(item, "=")
		if group = strings.TrimSpace(group); group == "" || strings.TrimSpace(patterns) == "" {
			return nil, errors.New(item + " is not of the form GROUP=PATTERN PATTERN")
		}
		numbers, err := csta.CompilePatterns(patterns)
		if err != nil {
			return nil, err
		}
		all = append(all, groupNumbers{group, numbers})
	}
	return all, nil
}

// rules are the compiled number patterns.
type rules struct {
	text             [3]string
	allowed, blocked *regexp.Regexp
	groups           []groupNumbers
}

// patterns compiles the settings when they have changed.
func (f *Feature) patterns() *rules {
	live := f.r.Live()
	text := [3]string{live.String(setAllowed), live.String(setBlocked), live.String(setGroupNumbers)}
	if r := f.rules.Load(); r != nil && r.text == text {
		return r
	}
	r := &rules{text: text}
	r.allowed, _ = csta.CompilePatterns(text[0]) // validated when they were set
	r.blocked, _ = csta.CompilePatterns(text[1])
	r.groups, _ = parseGroupNumbers(text[2])
	f.rules.Store(r)
	return r
}

package dialplan

import (
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"

	"muster/fsm"
	"muster/fsm/config"
)

var setRules = config.String("sip.dial_rules", "", checkRules, config.Cluster,
	"Comma-separated dial rules that map extensions to full numbers, such as 8XXX=+14085558XXX or 8XXX/PARTITION=+14085550100;ext=8XXX. X is one digit. Empty: numbers must match exactly.").Items(",")

// RulesChanged reports whether a change of config.SettingTable concerns the dial rules.
func RulesChanged(c fsm.Change) bool { return config.SettingTable.KeyOf(c).Name == setRules.Name() }

const extParameter = ";ext="

// site is the scope in which a directory number is unique: a partition of a CUCM cluster, in lower case.
type site struct{ partition, cluster string }

func siteOf(partition, cluster string) site {
	return site{strings.ToLower(strings.TrimSpace(partition)), strings.ToLower(cluster)}
}

// rule maps a range of extensions to full numbers and back. Both are a prefix followed by the same digits.
type rule struct {
	short, full string // the prefixes
	digits      int
	scoped      bool // it applies to one site only
	site        site
}

func (r rule) replace(number, from, to string) (string, bool) {
	rest, ok := strings.CutPrefix(number, from)
	if !ok || len(rest) != r.digits || strings.Trim(rest, "0123456789") != "" {
		return "", false
	}
	return to + rest, true
}

func (r rule) expand(extension string) (string, bool) { return r.replace(extension, r.short, r.full) }

func (r rule) shorten(number string) (string, bool) { return r.replace(number, r.full, r.short) }

// dialable reports whether a trunk can route the full numbers.
func (r rule) dialable() bool { return !strings.Contains(r.full, extParameter) }

// covers reports whether the other rule's first full number is also one of r.
func (r rule) covers(other rule) bool {
	_, ok := r.shorten(other.full + strings.Repeat("0", other.digits))
	return ok
}

var ruleSyntax = regexp.MustCompile(`(?i)^(\d{0,15})(X{0,15})(/([^=@]*)(?:@([^=@\s]+))?)?\s*=\s*\\?(\+?\d{1,16}(?:;ext=\d{0,15})?)(X{0,15})$`)

type parsedRules struct {
	text  string
	rules []rule
}

// lastParsed saves parsing the setting for every lookup.
var lastParsed atomic.Pointer[parsedRules]

func checkRules(text string) error {
	_, err := parseRules(text)
	return err
}

func parseRules(text string) (all []rule, _ error) {
	if last := lastParsed.Load(); last != nil && last.text == text {
		return last.rules, nil
	}
	for _, item := range config.SplitItems(text) {
		m := ruleSyntax.FindStringSubmatch(item)
		if m == nil || m[1]+m[2] == "" || len(m[2]) != len(m[7]) || strings.HasSuffix(item, "=") {
			return nil, fmt.Errorf("%q is not a dial rule; write EXTENSION=NUMBER or EXTENSION/PARTITION=NUMBER with the same number of trailing X on both sides, and separate rules with commas", item)
		}
		r := rule{short: m[1], full: strings.ToLower(m[6]), digits: len(m[2]), scoped: m[3] != "", site: siteOf(m[4], m[5])}
		for _, earlier := range all {
			if r.covers(earlier) || earlier.covers(r) {
				return nil, fmt.Errorf("the full numbers of %q overlap with an earlier rule; give each number one extension", item)
			}
		}
		all = append(all, r)
	}
	lastParsed.Store(&parsedRules{text, all})
	return all, nil
}

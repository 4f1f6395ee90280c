package callmanager

import (
	"fmt"
	"strings"
)

// part is an element of a sequence.
type part struct {
	name     string
	optional bool
	many     bool
	inside   []part // nil: text
}

// parts reads a sequence: "a b? c*{d e?}".
func parts(text string) []part {
	all, _ := sequence(strings.Fields(strings.NewReplacer("{", " { ", "}", " } ").Replace(text)))
	return all
}

func sequence(words []string) (all []part, rest []string) {
	for len(words) > 0 {
		word := words[0]
		words = words[1:]
		switch word {
		case "{":
			all[len(all)-1].inside, words = sequence(words)
		case "}":
			return all, words
		default:
			all = append(all, part{name: strings.TrimRight(word, "?*"), optional: strings.HasSuffix(word, "?") || strings.HasSuffix(word, "*"), many: strings.HasSuffix(word, "*")})
		}
	}
	return all, nil
}

// What a person has in lists, when one is asked for, and when one is written: always in this order.
const (
	listedTags = "firstName? middleName? lastName? userid? mailid? department? manager? status? homeCluster? imAndPresenceEnable? serviceProfile? directoryUri? telephoneNumber?"
	gottenTags = "firstName? displayName? middleName? lastName? userid? mailid? department? manager? associatedDevices?{device*} primaryExtension?{pattern? routePartitionName?} status? homeCluster? imAndPresenceEnable? serviceProfile?" +
		" lineAppearanceAssociationForPresences?{lineAppearanceAssociationForPresence*{laapAssociate? laapProductType? laapDeviceName? laapDirectory? laapPartition? laapDescription?}} directoryUri? telephoneNumber?"
	writtenTags = "firstName? lastName? userid? mailid? department? homeCluster? imAndPresenceEnable? telephoneNumber?"
)

// requests are the operations that are played, with what they take.
var requests = map[string][]part{
	"getCCMVersion":   parts("processNodeName?"),
	"listUser":        parts("searchCriteria{firstName? lastName? userid? department?} returnedTags{" + listedTags + "} skip? first?"),
	"getUser":         parts("userid? uuid? returnedTags?{" + gottenTags + "}"),
	"addUser":         parts("user{" + strings.Replace(writtenTags, "lastName? userid?", "lastName userid", 1) + "}"),
	"updateUser":      parts("userid? uuid? firstName? lastName? newUserid? mailid? department? homeCluster? imAndPresenceEnable? serviceProfile? telephoneNumber?"),
	"removeUser":      parts("userid? uuid?"),
	"listChange":      parts("startChangeId? objectList?{object*}"),
	"executeSQLQuery": parts("sql"),
	"removePhone":     parts("name? uuid?"),
	"listProcessNode": parts("searchCriteria{name? description? processNodeRole?} returnedTags{name? description? mac? ipv6Name? nodeUsage? lbmHubGroup? processNodeRole?} skip? first?"),

	"listAssignedPresenceUsers": parts("searchCriteria{userid? server? presenceRedundancyGroup?} returnedTags{userid? server? presenceRedundancyGroup?} skip? first?"),
	"assignPresenceUser":        parts("userid server"),
	"unassignPresenceUser":      parts("userid"),

	"listServiceProfile":          parts("searchCriteria{name? description?} returnedTags{name? description? isDefault?} skip? first?"),
	"getServiceProfile":           parts("name? uuid?"),
	"listUcService":               parts("searchCriteria{name?} returnedTags{serviceType? productType? name? description? hostnameorip? port? protocol?} skip? first?"),
	"getLdapAuthentication":       nil,
	"listPresenceRedundancyGroup": parts("searchCriteria{name? description?} returnedTags{name? description? server1? server2? haEnabled? numUsers?} skip? first?"),
	"doChangeDNDStatus":           parts("userID? uuid? dndStatus"),
}

// check holds an element to its sequence.
func check(e *element, want []part) error {
	i := 0
	for _, p := range want {
		n := 0
		for i < len(e.children) && e.children[i].name == p.name && (n == 0 || p.many) {
			child := e.children[i]
			if child.space != "" {
				return fmt.Errorf("the element %s is in the namespace %s, and must be in none", child.name, child.space)
			}
			if err := check(child, p.inside); err != nil {
				return err
			}
			i, n = i+1, n+1
		}
		if n == 0 && !p.optional {
			return fmt.Errorf("%s lacks the element %s", e.name, p.name)
		}
	}
	if i < len(e.children) {
		return fmt.Errorf("invalid content was found starting with element '%s' in %s", e.children[i].name, e.name)
	}
	return nil
}

package jabber

import (
	"context"
	"slices"
	"strconv"
	"strings"

	blocking "muster/feature/contacts/blocking/state"
	"muster/internal/fault"
	"muster/internal/format/xmltree"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// The access lists and the privacy policy are a view of the user's default privacy list (XEP-0016).
const (
	ruleAllowed = "allowed"        // an item that allows outbound presence
	rulePolite  = "politeblocking" // an item that denies it, so that the watcher sees the user as offline
	ruleBlocked = "blocked"        // an entry of the blocklist (XEP-0191)
)

var aclRules = []string{ruleAllowed, rulePolite, ruleBlocked}

var errOtherRule = refusal("a wider rule of the default privacy list prevents this change; edit that list with an XMPP client")

// ruleOf returns the rule that an item amounts to; "" if it does not concern the user's presence.
func ruleOf(item blocking.Item) string {
	switch {
	case !item.Covers(blocking.PresenceOut):
		return ""
	case !item.Deny:
		return ruleAllowed
	case item.Type == blocking.ByJID && item.Traffic == 0:
		return ruleBlocked
	}
	return rulePolite
}

// defaultList returns the default privacy list. If there is none, it is empty and has an unused name.
func defaultList(lists *blocking.Privacy) blocking.PrivacyList {
	if l := lists.ByID(lists.Default); l != nil {
		return *l
	}

	name := "jabber"
	for n := 2; lists.ByName(name) != nil; n++ {
		name = "jabber-" + strconv.Itoa(n)
	}
	return blocking.PrivacyList{Name: name}
}

func (q *request) lists() *blocking.Privacy { return blocking.PrivacyOf(q.router.State(), q.user) }

// checkUnlisted fails if a privacy list has a rule for one of the roster groups.
func (q *request) checkUnlisted(groups ...string) error {
	for _, l := range q.lists().Lists {
		for _, i := range l.Items {
			if i.Type == blocking.ByGroup && slices.Contains(groups, i.Value) {
				return refusal("the privacy list " + l.Name + " has a rule for the group " + i.Value +
					", which would then apply to different contacts; edit that list with an XMPP client first")
			}
		}
	}
	return nil
}

// maxEditAttempts bounds the retries of an edit that loses against other changes.
const maxEditAttempts = 20

// editList replaces the items of the default privacy list. After a concurrent change, it calls edit again.
func (q *request) editList(ctx context.Context, edit func([]blocking.Item) ([]blocking.Item, error)) error {
	for range maxEditAttempts {
		lists := q.lists()
		l := defaultList(lists)
		items, err := edit(slices.Clone(l.Items))
		if err != nil || slices.Equal(items, l.Items) {
			return err
		}

		for i := range items {
			items[i].Order = uint32(i + 1)
		}
		err = q.router.Propose(ctx, blocking.EditDefaultEntry(q.user, lists, l.Name, items))
		if !fault.Is(err, fault.Stale) {
			return err
		}
	}
	return fault.New(fault.Unavailable, "jabber.acl", q.user.String(), "other changes of the access lists are in progress; try again")
}

func (q *request) unknownRule() error {
	return q.lacks("with another rule", "the rule must be allowed, politeblocking or blocked")
}

func (q *request) getACL(context.Context) (all content, _ error) {
	wanted := map[string]bool{}
	for _, rule := range q.body.All("rule") {
		if !slices.Contains(aclRules, rule.Attr("name")) {
			return nil, q.unknownRule()
		}
		wanted[rule.Attr("name")] = true
	}

	items := defaultList(q.lists()).Items
	for _, name := range aclRules {
		if len(wanted) > 0 && !wanted[name] {
			continue
		}

		rule := xmltree.New("rule").Set("name", name)
		for _, item := range items {
			if item.Type == blocking.ByJID && ruleOf(item) == name {
				rule.Add(xmltree.Text("acl", item.Value))
			}
		}
		all = append(all, rule)
	}
	return all, nil
}

func (q *request) changeACL(ctx context.Context) (all content, _ error) {
	total := 0
	for _, rule := range q.body.All("rule") {
		total += len(rule.Children)
	}
	if total > maxItems {
		return nil, errTooManyItems
	}

	for _, rule := range q.body.All("rule") {
		statuses, err := eachStatus(rule.All("watcher"), func(watcher, status *xmltree.Element) error {
			status.Set("watcher", watcher.Value())
			return q.changeWatcher(ctx, rule.Attr("name"), watcher.Value())
		})
		if err != nil {
			return nil, err
		}
		all = append(all, xmltree.New("rule", statuses...).Set("name", rule.Attr("name")))
	}
	return all, nil
}

// parseWatcher reads a JID, a SIP URI or a domain. A user ID can look like a domain, and takes precedence.
func (q *request) parseWatcher(ctx context.Context, text string) (jid.JID, error) {
	text = strings.TrimPrefix(text, "sip:")
	if who, found := q.findUser(ctx, router.Name, text); found && !strings.Contains(text, "@") {
		return who, nil
	}
	if !strings.ContainsAny(text, "@.") {
		text += "@" + q.user.Domain
	}

	watcher, err := jid.Parse(strings.TrimPrefix(text, "*@"))
	if err != nil {
		return watcher, badRequest("a watcher must be a JID or a domain")
	}
	return watcher, nil
}

func (q *request) changeWatcher(ctx context.Context, rule, text string) error {
	watcher, err := q.parseWatcher(ctx, text)
	add := q.body.Name == "add-acl"
	switch {
	case err != nil:
		return err
	case !slices.Contains(aclRules, rule):
		return q.unknownRule()
	case add && slices.Contains(strings.Split(watcher.Domain, "."), ""):
		return badRequest("a watcher's domain must be complete, such as partner.example; list each subdomain separately")
	case rule == ruleBlocked:
		return q.setBlocked(ctx, watcher, add)
	case add && rule == ruleAllowed && !q.router.May(q.user, router.Route, watcher):
		return refusal("your organization's policy does not allow this watcher")
	}

	wanted := blocking.Item{Type: blocking.ByJID, Value: watcher.String(), JID: watcher, Deny: rule == rulePolite, Traffic: blocking.PresenceOut}
	return q.editList(ctx, func(items []blocking.Item) ([]blocking.Item, error) {
		if add {
			return withWatcher(items, wanted)
		}
		return withoutWatcher(items, wanted)
	})
}

func (q *request) setBlocked(ctx context.Context, watcher jid.JID, blocked bool) error {
	command := "unblock"
	if blocked {
		command = "block"
	}

	payload := stanza.NewBuilder("").Open(command, stanza.NSBlocking).Leaf("item", "", "jid", watcher.String())
	return q.send(ctx, stanza.KindIQ, stanza.TypeSet, jid.JID{}, payload.Bytes())
}

// withWatcher inserts an item before the first one that could override it. Rules for single users stay ahead of their
// domain's, and an allowed watcher never overrides a block.
func withWatcher(items []blocking.Item, wanted blocking.Item) ([]blocking.Item, error) {
	items = slices.DeleteFunc(items, func(i blocking.Item) bool { return i.JID == wanted.JID && i.Traffic == blocking.PresenceOut })
	at := slices.IndexFunc(items, func(i blocking.Item) bool {
		if wanted.Deny && ruleOf(i) == ruleAllowed && wanted.JID.Resource == "" {
			i.JID = i.JID.Bare() // one allowed resource would show the presence to the watcher
		}
		return ruleOf(i) != "" && ruleOf(i) != ruleBlocked && (i.Type != blocking.ByJID || blocking.Matches(i.JID, wanted.JID))
	})
	if at < 0 {
		at = len(items)
	}

	for n, i := range items {
		switch {
		case wanted.Deny || !i.Deny || i.Type != blocking.ByJID || ruleOf(i) == "":
		case ruleOf(i) == ruleBlocked && blocking.Matches(i.JID, wanted.JID):
			return nil, refusal("the watcher is blocked; delete it from the rule blocked first")
		case n >= at && blocking.Matches(wanted.JID, i.JID):
			return nil, errOtherRule
		}
	}
	return slices.Insert(items, at, wanted), nil
}

func withoutWatcher(items []blocking.Item, unwanted blocking.Item) ([]blocking.Item, error) {
	listed := func(i blocking.Item) bool { return i.JID == unwanted.JID && ruleOf(i) == ruleOf(unwanted) }
	items = slices.DeleteFunc(items, func(i blocking.Item) bool { return listed(i) && i.Traffic == blocking.PresenceOut })
	if slices.ContainsFunc(items, listed) {
		return nil, errOtherRule
	}
	return items, nil
}

// policyOf returns the rule for watchers whom no item names, and the position at which it is decided.
func policyOf(items []blocking.Item) (rule string, at int) {
	for n, i := range items {
		if i.Type == "" && ruleOf(i) != "" {
			return ruleOf(i), n
		}
	}
	return ruleAllowed, len(items)
}

// defeats reports whether an item that the access lists cannot show would keep a policy from taking effect.
func defeats(i blocking.Item, policy string) bool {
	if policy == rulePolite {
		return ruleOf(i) == ruleAllowed && i.Type != blocking.ByJID
	}
	return ruleOf(i) == rulePolite && i.Type == blocking.BySubscription && i.Value == "both"
}

func (q *request) getPolicy(context.Context) (content, error) {
	policy, _ := policyOf(defaultList(q.lists()).Items)
	return content{xmltree.Text("default-policy", policy)}, nil
}

func (q *request) setPolicy(ctx context.Context) (content, error) {
	wanted := q.body.Value("default-policy")
	if wanted != ruleAllowed && wanted != rulePolite {
		return nil, badRequest("default-policy must be allowed or politeblocking")
	}

	return oneStatus(q.editList(ctx, func(items []blocking.Item) ([]blocking.Item, error) {
		items = slices.DeleteFunc(items, func(i blocking.Item) bool { return i.Type == "" && i.Traffic == blocking.PresenceOut })
		switch policy, at := policyOf(items); {
		case slices.ContainsFunc(items[:at], func(i blocking.Item) bool { return defeats(i, wanted) }):
			return nil, errOtherRule
		case policy == wanted:
			return items, nil
		case policy == ruleAllowed:
			return slices.Insert(items, at, blocking.Item{Deny: true, Traffic: blocking.PresenceOut}), nil
		}
		return nil, errOtherRule
	}))
}

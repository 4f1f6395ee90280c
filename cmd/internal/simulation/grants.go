package simulation

// grant is a credential that a user has obtained, other than the password.
type grant struct {
	kind    string
	account *account
	version int         // of the facts when it was issued
	works   func() bool // presents it to the cluster that issued it
}

// issuers obtain a credential and return grant.works, or nil. Each first obtains another one and logs that out.
var issuers = map[string]func(operator, credentials) func() bool{
	"fast":    operator.fastToken,
	"console": operator.consoleSession,
	"jabber":  operator.jabberSession,
	"pws":     operator.pwsSession,
}

// obtain has a user obtain a credential and use it once. For the console, it grants a role first.
func (w *world) obtain(args []string) bool {
	d, kind := w.device(args[0], "phone"), args[1]
	if d == nil {
		return false
	}
	promoted := kind == "console" && !w.facts().has(d.account.fact(roleFact)) && w.role([]string{args[0], "yes"})
	works := issuers[kind](operator{w, w.clusterOf(d.account)}, d.credentials)
	if works == nil || !works() {
		return promoted // later steps may depend on the role
	}
	w.count("credentials obtained")
	w.grants = append(w.grants, &grant{kind, d.account, len(w.versions) - 1, works})
	return true
}

// revokedBy reports whether a change of the facts ends the grant for good (revocation.md).
func (g *grant) revokedBy(before, after facts) bool {
	lost := func(kind factKind) bool {
		key := g.account.fact(kind)
		return before.has(key) && before[key] != after[key]
	}
	return lost(nameFact) || lost(passwordFact) || before.enabled(g.account) && !after.enabled(g.account) || g.kind == "console" && lost(roleFact)
}

// checkGrants presents the revoked credentials. A recovery or a restore may undo the revocations before it (restore.md).
func (w *world) checkGrants(report reporter) {
	for _, g := range w.grants {
		for i := max(g.version, w.main.history) + 1; i < len(w.versions); i++ {
			if !g.revokedBy(w.versions[i-1].facts, w.versions[i].facts) {
				continue
			}
			w.count("revoked credentials presented")
			if g.works() {
				report("revoked.grant", "the %s credential of %v works after its revocation at %s", g.kind, g.account, clock(w.versions[i].confirmed))
			}
			break
		}
	}
}

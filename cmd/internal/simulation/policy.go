package simulation

import (
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"

	groups "muster/feature/identity/groups/state"
	"muster/internal/fault"
)

// party returns how a wall names a group.
func party(kind, group string) string {
	if kind == "roster-group" {
		return "ldap:" + group
	}
	return "group:" + groupID(kind, group) // by name, a missing wall group would stand for the roster group
}

// groupName returns the name of a group. Wall groups and roster groups share theirs.
func groupName(kind, group string) string {
	if kind == "user-group" {
		return "u" + group
	}
	return group
}

func groupID(kind, group string) string {
	if kind == "wall-group" {
		return groups.WallID(group)
	}
	return groups.LocalID(groupName(kind, group))
}

// group adds a user to a group of the main cluster, or removes the user.
func (w *world) group(args []string) bool {
	kind, group, a := args[0], args[1], w.local(args[2])
	if a == nil {
		return false
	}
	operation := either(args[3], "wall.add-members", "wall.remove-members")
	if kind == "roster-group" {
		operation = either(args[3], "roster.group-add", "roster.group-remove")
	} else if kind == "user-group" {
		operation = either(args[3], "usergroup.add", "usergroup.remove")
	}
	return w.change(func() error {
		err := w.do(w.main, operation, input{"group": groupName(kind, group), "users": []string{w.jid(a)}}, nil)
		return either(args[3], err, tolerate(fault.NotFound, err))
	}, func(f facts) { f.put(a.named(groupFact, party(kind, group)), args[3]) })
}

// wall creates or deletes the wall between the two groups of a kind.
func (w *world) wall(args []string) bool {
	kind := args[0]
	return w.change(func() error {
		if args[1] == "no" {
			return tolerate(fault.NotFound, w.do(w.main, "wall.delete", input{"name": kind}, nil))
		}
		return w.do(w.main, "wall.set", input{"name": kind, "side_a": []string{party(kind, "g1")}, "side_b": []string{party(kind, "g2")}, "reason": "merger"}, nil)
	}, func(f facts) { f.put(fact{kind: wallFact, name: kind}, args[1]) })
}

// mayInheritWall reports whether a wall separates two accounts if each also counts as the deleted users of the peer
// whose JID it has had. The main cluster keeps those JIDs in its walls (peering.md).
func (w *world) mayInheritWall(a, b *account) bool {
	f := maps.Clone(w.facts())
	for _, deleted := range filter(w.accounts, func(one *account) bool { return one.moved && f.name(one) == "" }) {
		alive := filter(w.versions, func(v *version) bool { return v.name(deleted) != "" })
		last := alive[len(alive)-1].facts
		heirs := filter([]*account{a, b}, func(heir *account) bool { return heir.had(userJID(last.name(deleted))) })

		for key := range last {
			if key.kind != groupFact || key.of != deleted.number || !last.has(deleted.fact(atPeerFact)) {
				continue
			}
			for _, heir := range heirs {
				f[heir.named(groupFact, key.name)] = "yes"
			}
		}
	}
	return f.walled(a, b)
}

// role grants or removes the compliance role.
func (w *world) role(args []string) bool {
	a := w.local(args[0])
	return a != nil && w.administer(w.main, "role.set", input{"user": w.jid(a), "role": either(args[1], "compliance", "none")},
		func(f facts) { f.put(a.fact(roleFact), args[1]) })
}

// configFile is an export of the roles, groups and walls, and what it means in terms of accounts.
type configFile struct {
	yaml  string
	facts facts
}

func inConfigFile(key fact) bool {
	return key.kind == roleFact || key.kind == groupFact || key.kind == wallFact
}

func (w *world) configExport([]string) bool {
	var out struct{ YAML string }
	if w.do(w.main, "config.export", nil, &out) != nil {
		return false
	}
	sections := map[string]any{"roles": input{}, "user_groups": input{}, "roster_groups": input{}, "wall_groups": input{}, "walls": input{}}
	if err := yaml.Unmarshal([]byte(out.YAML), &sections); err != nil {
		w.violate("loss.config", "the export is not YAML: %v", err)
	}
	maps.DeleteFunc(sections, func(name string, _ any) bool {
		return slices.Contains([]string{"domains", "settings", "secrets", "redundancy_groups"}, name)
	})
	text, _ := yaml.Marshal(sections) // it was YAML before
	w.configFile = &configFile{string(text), w.facts()}
	return true
}

// configApply applies the unchanged file with --prune. It must give the same accounts the same rights, or fail.
func (w *world) configApply([]string) bool {
	file := w.configFile
	if file == nil {
		return false
	}

	w.pruneFollowings(file.yaml)
	return w.administer(w.main, "config.apply", input{"body": input{"yaml": file.yaml, "prune": true}}, func(f facts) {
		f.drop(inConfigFile)
		for key, value := range file.facts {
			if inConfigFile(key) && (key.of == 0 || f.has(fact{kind: nameFact, of: key.of})) {
				f[key] = value
			}
		}
	})
}

func (w *world) checkRoles(report reporter) {
	type assignment struct{ User, Role string }
	var list struct{ Roles []assignment }
	err := w.do(w.main, "role.list", nil, &list)
	for _, name := range aName.values {
		a, has := w.holder(name), slices.Contains(list.Roles, assignment{userJID(name), "compliance"})
		if expected := a != nil && w.facts().has(a.fact(roleFact)); has && !expected {
			report("revoked.role", "%s (%v) is a compliance officer", name, a)
		} else if expected && !has {
			report("loss.role", "%v is no longer a compliance officer (%v)", a, err)
		}
	}
}

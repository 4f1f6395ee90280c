package simulation

import "slices"

// Shrink returns a shorter script that still fails. fails plays a candidate, and returns the part that it played. Shrink
// removes all steps of a verb, then nodes, then ever shorter runs of steps.
func Shrink(s Script, fails func(Script) (played Script, failed bool)) Script {
	tried := map[string]bool{s.String(): true}
	var try func(Script) bool
	try = func(candidate Script) bool {
		if tried[candidate.String()] {
			return false
		}
		tried[candidate.String()] = true
		played, failed := fails(candidate)
		if failed {
			s = candidate
			try(played)
		}
		return failed
	}
	if played, failed := fails(s); failed {
		try(played)
	}
	for _, f := range slices.Backward(families) {
		var names []string
		for _, v := range f.verbs {
			names = append(names, v.name)
		}
		try(s.Without(names...))
	}
	for _, simplify := range []func(*Script){
		func(c *Script) { c.Peer = false },
		func(c *Script) { c.NoBounce = false },
		func(c *Script) { c.Reports = false },
		func(c *Script) { c.ResumeTimeout = 0 },
		func(c *Script) { c.Nodes, c.Witness = 1, false },
		func(c *Script) { c.Nodes = min(c.Nodes, 3) },
	} {
		candidate := s
		simplify(&candidate)
		try(candidate)
	}
	triedVerbs := map[string]bool{}
	for _, step := range slices.Backward(s.Steps) {
		if name := step.action()[0]; !triedVerbs[name] {
			triedVerbs[name] = true
			try(s.Without(name))
		}
	}
	for size := max(len(s.Steps)/2, 1); size > 0; size /= 2 {
		for end := len(s.Steps); end > 0; end = min(end-size, len(s.Steps)) {
			candidate := s
			candidate.Steps = slices.Concat(s.Steps[:max(end-size, 0)], s.Steps[end:])
			try(candidate)
		}
	}
	return s
}

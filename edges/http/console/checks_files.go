package console

import (
	"muster/internal/fault"
	"muster/internal/operation"
)

// fileFindings checks that uploaded files are available and replicated.
func (q *request) fileFindings() []finding {
	var status struct {
		UnderReplicated int `json:"under_replicated"`
		Unavailable     int `json:"unavailable"`
	}
	say := q.texts.say
	if err := q.call("file.status", nil, &status); fault.Is(err, fault.NotFound) {
		return nil // the feature is not built in
	} else if err != nil {
		return []finding{{Level: warning, Group: "data", Title: say("check.filesunknown"), Problem: fault.Public(err)}}
	}
	one := func(name string, l level, count int) finding {
		if count == 0 {
			return finding{Level: well, Group: "data", Title: say(name + "ok")}
		}
		f := finding{Level: l, Group: "data", Title: say(name), Problem: say(name+"problem", count), Cause: say(name + "cause"), Fix: say(name + "fix")}
		if q.may(operation.HelpDesk) {
			f.URL, f.Link = Root+"features/file", say("check.fileslink")
		}
		return f
	}
	return []finding{one("check.filesavailable", serious, status.Unavailable), one("check.filesreplicated", warning, status.UnderReplicated)}
}

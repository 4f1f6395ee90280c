package console

// wallFindings checks that the ethical walls know all their members.
func (q *request) wallFindings() []finding {
	var status struct {
		Text   string `json:"text"`
		Failed bool   `json:"failed"`
		Walls  int    `json:"walls"`
	}
	if err := q.call("wall.status", nil, &status); err != nil || status.Walls == 0 {
		return nil
	}
	say := q.texts.say
	if !status.Failed {
		return []finding{{Level: well, Group: "data", Title: say("check.wallsok")}}
	}
	f := finding{Level: serious, Group: "data", Title: say("check.walls"), Problem: q.texts.explain(status.Text), Cause: say("check.wallscause"), Fix: say("check.wallsfix")}
	if q.mayRun("wall.list") {
		f.URL, f.Link = Root+"features/wall", say("feature.wall")
	}
	return []finding{f}
}

package migrate

// Result is the outcome of a Finding. The values appear in the REST API and in report files.
type Result string

// The results.
const (
	Skipped   Result = "skipped"
	Warning   Result = "warning"
	Ignored   Result = "ignored"   // of a type that is never imported
	Missing   Result = "missing"   // a dry run found that the cluster lacks the item
	Different Result = "different" // the cluster has another version, which is retained
)

// WhyMissing is the reason of a Missing finding.
const WhyMissing = "it is not in the cluster: import again"

// Finding names an item that needs attention. A Report has only a few examples of each reason.
type Finding struct {
	Kind   Kind     `json:"kind"`
	Result Result   `json:"result"`
	Item   string   `json:"item"`
	Count  int      `json:"count"`
	Reason string   `json:"reason"`
	Absent []string `json:"absent,omitempty"` // JIDs whose missing accounts are the cause
}

// Note counts a finding, and retains it for Findings. A long-lived report must use Count instead.
func (r *Report) Note(f Finding) {
	r.Count(f)
	for i := range *r {
		if t := &(*r)[i]; t.Kind == f.Kind {
			t.findings = append(t.findings, f)
		}
	}
}

// Count adds a finding to the skipped items or the warnings.
func (r *Report) Count(f Finding) {
	if letters := []rune(f.Item); len(letters) > maxExample {
		f.Item = string(letters[:maxExample]) + "…"
	}
	t, reason := Tally{Kind: f.Kind}, []Reason{{f.Reason, f.Count, []string{f.Item}}}
	switch f.Result {
	case Skipped, Ignored:
		t.Skipped, t.Reasons = f.Count, reason
	case Warning, Different:
		t.Warnings = reason
	}
	r.Add(t)
}

// Findings returns those of Note, Skip and Warn. Add does not copy them.
func (r Report) Findings() (all []Finding) {
	for _, t := range r {
		all = append(all, t.findings...)
	}
	return all
}

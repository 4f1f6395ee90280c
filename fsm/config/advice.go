package config

import (
	"cmp"

	"muster/fsm"
	"muster/internal/phrase"
)

// Advice recommends a value that is not the default on some clusters. It changes nothing until an administrator
// applies it (muster recommendation).
type Advice struct {
	Value       string // in stored form; "": the default of new clusters
	Benefit     string
	Consequence string // what else changes, or what to check first

	Audience Audience

	Suits func(r fsm.Reader) bool // reports whether the advice is good for a cluster; nil: for all
}

// Audience says in which lists a recommendation appears.
type Audience uint8

// The audiences.
const (
	General       Audience = iota // the list that muster recommendation apply --all applies
	AlsoEmployees                 // that list, and the group for employees
	OnlyEmployees                 // the group for employees
)

// Recommend adds the setting to the recommendations.
func (s *BoolSetting) Recommend(a Advice) *BoolSetting {
	s.d.recommend(a)
	return s
}

// Recommend adds the setting to the recommendations.
func (s *DurationSetting) Recommend(a Advice) *DurationSetting {
	s.d.recommend(a)
	return s
}

// Recommend adds the setting to the recommendations.
func (s *IntSetting) Recommend(a Advice) *IntSetting {
	s.d.recommend(a)
	return s
}

func (d *Declaration) recommend(a Advice) {
	a.Value = cmp.Or(a.Value, d.Default)
	if _, err := d.parse(a.Value); err != nil || a.Benefit == "" || a.Consequence == "" || d.Scope != Cluster {
		panic("config: bad advice for " + d.Name)
	}

	phrase.Register("benefit."+d.Name, a.Benefit)
	phrase.Register("consequence."+d.Name, a.Consequence)
	d.advice = &a
}

// Advice returns the setting's recommendation; nil if it has none.
func (d *Declaration) Advice() *Advice { return d.advice }

// Advisable reports whether to recommend a change on a cluster. Any value that an administrator has set is a
// decision, and ends the recommendation.
func (d *Declaration) Advisable(r fsm.Reader) bool {
	if d.advice == nil {
		return false
	}

	value, source, _ := Effective(r, d.Name, 0)
	suits := d.advice.Suits == nil || d.advice.Suits(r)
	return suits && source == "default" && value != d.advice.Value
}

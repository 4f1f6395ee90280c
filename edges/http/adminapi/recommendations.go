package adminapi

import "strings"

// Recommendation is a change that waits for an administrator's decision: a raise of the cluster version, or a setting.
type Recommendation struct {
	Name        string `json:"name"` // of the setting, or cluster-version-N
	Current     string `json:"current"`
	Recommended string `json:"recommended"`
	Benefit     string `json:"benefit"`
	Consequence string `json:"consequence"`
	Dismissed   bool   `json:"dismissed"`

	Upgrade  bool     `json:"upgrade,omitempty"`  // only an upgraded cluster lacks it
	Raise    bool     `json:"raise,omitempty"`    // it raises the cluster version
	Changes  []string `json:"changes,omitempty"`  // that the raise activates
	Requires string   `json:"requires,omitempty"` // the raise that must be applied before it or with it
}

// RecommendationNames selects recommendations.
type RecommendationNames struct {
	Names []string `json:"names"`
}

// ChooseRecommendations is the input of the operations that change recommendations.
type ChooseRecommendations struct {
	Body RecommendationNames `json:"body" body:""`
}

// AuditSubject implements operation.Described.
func (in *ChooseRecommendations) AuditSubject() string { return strings.Join(in.Body.Names, " ") }

package operate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"muster/edges/http/adminapi"
	"muster/feature/operations/checklist"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/phrase"
	"muster/log"
)

var (
	textRaiseBenefit = phrase.New("recommendation.raise-benefit",
		"Finishes the upgrade. Until then, the security fixes and features that need the new cluster "+
			"version are inactive.")
	textRaiseConsequence = phrase.New("recommendation.raise-consequence",
		"It cannot be undone: nodes can no longer be rolled back to an earlier release.")
	textNoneSelected   = phrase.New("recommendation.none-selected", "select at least one recommendation")
	textNotRecommended = phrase.New("recommendation.unknown",
		"%s is not among this cluster's recommendations; nothing was changed")
	textOldNodes = phrase.New("recommendation.old-nodes",
		"%s cannot be applied while a node runs an earlier release; upgrade all nodes first (muster upgrade status)")
	textRaiseFirst = phrase.New("recommendation.raise-first",
		"%s needs a higher cluster version, so apply %s too; nothing was changed")
)

// raiseName contains the version, so that a dismissal does not hide the raise of the next upgrade.
func raiseName(version uint32) string { return fmt.Sprint("cluster-version-", version) }

func (o *Operator) recommendations(ctx context.Context) ([]adminapi.Recommendation, error) {
	v, err := o.version(ctx)
	if err != nil {
		return nil, err
	}
	return o.recommendationsAt(v, config.General, config.AlsoEmployees), nil
}

func (o *Operator) employeeRecommendations(ctx context.Context) ([]adminapi.Recommendation, error) {
	v, err := o.version(ctx)
	if err != nil {
		return nil, err
	}
	return o.recommendationsAt(v, config.AlsoEmployees, config.OnlyEmployees), nil
}

// recommendationsAt leaves out what a node's release does not support yet.
func (o *Operator) recommendationsAt(v adminapi.ClusterVersion, audiences ...config.Audience) []adminapi.Recommendation {
	all := []adminapi.Recommendation{}
	if v.Possible > v.Version && slices.Contains(audiences, config.General) {
		all = append(all, pendingRaise(v))
	}

	for _, d := range config.All() {
		if uint32(d.Since) > max(v.Version, v.Possible) || !d.Advisable(o.p.State) || !slices.Contains(audiences, d.Advice().Audience) {
			continue
		}

		one := adminapi.Recommendation{
			Name:        d.Name,
			Current:     d.Display(d.DefaultOn(o.p.State)),
			Recommended: d.Display(d.Advice().Value),
			Benefit:     d.Advice().Benefit,
			Consequence: d.Advice().Consequence,
			Upgrade:     d.Advice().Value == d.Default,
		}
		if uint32(d.Since) > v.Version {
			one.Requires = raiseName(v.Possible)
		}
		all = append(all, one)
	}

	for i := range all {
		all[i].Dismissed = checklist.IsDismissed(o.p.State, all[i].Name)
	}
	return all
}

func pendingRaise(v adminapi.ClusterVersion) adminapi.Recommendation {
	raise := adminapi.Recommendation{
		Name:        raiseName(v.Possible),
		Current:     fmt.Sprint(v.Version),
		Recommended: fmt.Sprint(v.Possible),
		Benefit:     textRaiseBenefit.Text(),
		Consequence: textRaiseConsequence.Text(),
		Upgrade:     true,
		Raise:       true,
	}
	for _, u := range v.Unlocks {
		if u.What == "change" && u.Version <= v.Possible {
			raise.Changes = append(raise.Changes, u.Name)
		}
	}
	return raise
}

// advisedValue returns a setting's recommended value in stored form; "" if it has none.
func advisedValue(name string) string {
	for _, d := range config.All() {
		if d.Name == name && d.Advice() != nil {
			return d.Advice().Value
		}
	}
	return ""
}

// choose returns the named recommendations, the raise first. When applying, it skips those that are in force,
// so a request can be retried.
func (o *Operator) choose(v adminapi.ClusterVersion, names []string, applying bool) ([]adminapi.Recommendation, error) {
	if len(names) == 0 {
		return nil, fault.New(fault.BadRequest, "recommendation", "", textNoneSelected.Text())
	}

	all := o.recommendationsAt(v, config.General, config.AlsoEmployees, config.OnlyEmployees)
	for _, name := range names {
		value, _, _ := config.Effective(o.p.State, name, 0)
		isSet := value != "" && value == advisedValue(name)
		listed := slices.ContainsFunc(all, func(r adminapi.Recommendation) bool { return r.Name == name })
		switch {
		case listed, applying && (isSet || name == raiseName(v.Version)):
		case applying && name == raiseName(v.Newest):
			return nil, fault.New(fault.NotFound, "recommendation", name, textOldNodes.Text(name))
		default:
			return nil, fault.New(fault.NotFound, "recommendation", name, textNotRecommended.Text(name))
		}
	}
	return slices.DeleteFunc(all, func(r adminapi.Recommendation) bool { return !slices.Contains(names, r.Name) }), nil
}

// applyRecommendations checks all names before it changes anything, because the raise cannot be undone.
func (o *Operator) applyRecommendations(ctx context.Context, in *adminapi.ChooseRecommendations) (done adminapi.Done, err error) {
	v, err := o.version(ctx)
	if err != nil {
		return done, err
	}
	chosen, err := o.choose(v, in.Body.Names, true)
	if err != nil || len(chosen) == 0 {
		return done, err
	}

	var settings []*log.Entry
	for _, r := range chosen {
		if r.Requires != "" && !chosen[0].Raise {
			return done, fault.New(fault.NotAcceptable, "recommendation", r.Name, textRaiseFirst.Text(r.Name, r.Requires))
		}
		if !r.Raise {
			settings = append(settings, config.SetEntry(r.Name, advisedValue(r.Name), 0))
		}
	}

	if chosen[0].Raise {
		done, err = o.change(ctx, cluster.VersionEntry(log.ClusterVersion(v.Possible)))
	}
	if err != nil || len(settings) == 0 {
		return done, err
	}

	results, err := o.propose(ctx, settings...)
	for _, r := range results {
		done.Index = r.Index
		err = cmp.Or(err, r.Err)
	}
	return done, err
}

func setDismissed(dismiss bool) func(*Operator, context.Context, *adminapi.ChooseRecommendations) (adminapi.Done, error) {
	return func(o *Operator, ctx context.Context, in *adminapi.ChooseRecommendations) (done adminapi.Done, err error) {
		v, err := o.version(ctx)
		if err != nil {
			return done, err
		}
		if _, err := o.choose(v, in.Body.Names, false); err != nil {
			return done, err
		}

		propose := func(e *log.Entry) (err error) {
			done, err = o.change(ctx, e)
			return err
		}
		err = checklist.SetDismissed(o.p.State, propose, in.Body.Names, dismiss)
		return done, err
	}
}

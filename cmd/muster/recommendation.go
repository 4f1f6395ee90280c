package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

type recommendationCmd struct {
	List      recommendationListCmd      `cmd:"" default:"withargs" help:"List the recommendations with their benefits and consequences (default command)."`
	Apply     recommendationApplyCmd     `cmd:"" help:"Apply recommendations. Raising the cluster version is irreversible."`
	Employees recommendationEmployeesCmd `cmd:"" help:"List or apply the recommended settings for employees: presence, end times and Web Push."`
	Dismiss   recommendationDismissCmd   `cmd:"" help:"Dismiss recommendations that do not suit this cluster."`
	Restore   recommendationRestoreCmd   `cmd:"" help:"Undo the dismissal of recommendations."`
}

type recommendationListCmd struct {
	JSON bool `help:"Print JSON."`
}

// Run lists the recommendations.
func (c *recommendationListCmd) Run(a *app) error {
	all, err := call(a, adminapi.OpRecommendationList, operation.None{})
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, all)
	}

	if len(all) == 0 {
		fmt.Fprintln(a.out, "There are no recommendations.")
	}
	printRecommendations(a.out, all)
	return nil
}

type recommendationEmployeesCmd struct {
	Apply bool `help:"Apply those that are not dismissed."`
	Yes   bool `short:"y" help:"Do not ask. There is no prompt without a terminal."`
	JSON  bool `help:"Print the list as JSON."`
}

// Run lists or applies the group.
func (c *recommendationEmployeesCmd) Run(a *app) error {
	all, err := call(a, adminapi.OpRecommendationEmployees, operation.None{})
	if err != nil {
		return err
	}

	switch {
	case c.Apply:
		open := slices.DeleteFunc(all, func(r adminapi.Recommendation) bool { return r.Dismissed })
		return a.applyRecommendations(namesOf(open), open, c.Yes)
	case c.JSON:
		return printJSON(a.out, all)
	case len(all) == 0:
		fmt.Fprintln(a.out, "All recommended settings for employees are set.")
	}
	printGroup(a.out, "Recommendations for employees (muster recommendation employees --apply):", all)
	return nil
}

func namesOf(all []adminapi.Recommendation) (names []string) {
	for _, r := range all {
		names = append(names, r.Name)
	}
	return names
}

type recommendationApplyCmd struct {
	Names []string `arg:"" optional:"" help:"Names of the recommendations."`
	All   bool     `help:"Apply all that are not dismissed, including a pending raise of the cluster version."`
	Yes   bool     `short:"y" help:"Do not ask. There is no prompt without a terminal."`
}

// Run shows the consequences and applies the recommendations.
func (c *recommendationApplyCmd) Run(a *app) error {
	names, listed, err := a.selectRecommendations(c.Names, c.All, false)
	if err != nil {
		return err
	}
	return a.applyRecommendations(names, listed, c.Yes)
}

func (a *app) applyRecommendations(names []string, listed []adminapi.Recommendation, confirmed bool) error {
	for _, r := range listed {
		printRecommendation(a.errs, r)
	}
	if len(listed) > 0 && !confirmed {
		if err := a.confirm("Apply these recommendations?", "nothing was changed"); err != nil {
			return err
		}
	}
	return a.changeRecommendations(adminapi.OpRecommendationApply, names, "applied")
}

type recommendationDismissCmd struct {
	Names []string `arg:"" optional:"" help:"Names of the recommendations."`
	All   bool     `help:"Dismiss all recommendations."`
}

// Run dismisses recommendations.
func (c *recommendationDismissCmd) Run(a *app) error {
	names, _, err := a.selectRecommendations(c.Names, c.All, false)
	if err != nil {
		return err
	}
	return a.changeRecommendations(adminapi.OpRecommendationDismiss, names, "dismissed")
}

type recommendationRestoreCmd struct {
	Names []string `arg:"" optional:"" help:"Names of the recommendations."`
	All   bool     `help:"Restore all dismissed recommendations."`
}

// Run undoes dismissals.
func (c *recommendationRestoreCmd) Run(a *app) error {
	names, _, err := a.selectRecommendations(c.Names, c.All, true)
	if err != nil {
		return err
	}
	return a.changeRecommendations(adminapi.OpRecommendationRestore, names, "restored")
}

// selectRecommendations returns the given names or, for all, those of the dismissed or the open recommendations.
func (a *app) selectRecommendations(names []string, all, dismissed bool) ([]string, []adminapi.Recommendation, error) {
	if all == (len(names) > 0) {
		return nil, nil, fault.New(fault.BadRequest, "recommendation", "", "give either names from muster recommendation list, or --all")
	}

	listed, err := call(a, adminapi.OpRecommendationList, operation.None{})
	for _, r := range listed {
		if all && r.Dismissed == dismissed {
			names = append(names, r.Name)
		}
	}

	unlisted := func(name string) bool { return !slices.Contains(namesOf(listed), name) }
	if err == nil && slices.ContainsFunc(names, unlisted) {
		group, _ := call(a, adminapi.OpRecommendationEmployees, operation.None{}) // an earlier release has none; the change reports other failures
		listed = append(listed, slices.DeleteFunc(group, func(r adminapi.Recommendation) bool { return !unlisted(r.Name) })...)
	}
	listed = slices.DeleteFunc(listed, func(r adminapi.Recommendation) bool { return !slices.Contains(names, r.Name) })
	return names, listed, err
}

type recommendationChange = operation.Declaration[adminapi.ChooseRecommendations, adminapi.Done]

func (a *app) changeRecommendations(o recommendationChange, names []string, done string) error {
	if len(names) == 0 {
		fmt.Fprintln(a.out, "no recommendation is left to be", done)
		return nil
	}

	in := adminapi.ChooseRecommendations{Body: adminapi.RecommendationNames{Names: names}}
	return change(a, o, in, done+": "+strings.Join(names, ", "))
}

// recommendations returns the list for another command, whose exit status it must not change; nil if it is unknown.
func (a *app) recommendations() []adminapi.Recommendation {
	all, err := call(a, adminapi.OpRecommendationList, operation.None{})
	if err != nil && !errors.Is(err, adminapi.ErrNoRoute) { // a node of an earlier release has none
		fmt.Fprintln(a.errs, "The recommendations could not be read:", describe(err))
	}
	return all
}

func printRecommendations(w io.Writer, all []adminapi.Recommendation) {
	printGroup(w, "Recommendations (muster recommendation apply|dismiss NAME... or --all):", all)
}

// printUpgradeRecommendations does not mention --all, which would also apply the other recommendations.
func printUpgradeRecommendations(w io.Writer, all []adminapi.Recommendation) {
	ofUpgrade := slices.DeleteFunc(slices.Clone(all), func(r adminapi.Recommendation) bool { return !r.Upgrade && !r.Raise })
	printGroup(w, "Recommendations (muster recommendation apply|dismiss NAME...):", ofUpgrade)
}

func printGroup(w io.Writer, heading string, all []adminapi.Recommendation) {
	if slices.ContainsFunc(all, func(r adminapi.Recommendation) bool { return !r.Dismissed }) {
		fmt.Fprintln(w, heading)
	}

	var dismissed []string
	for _, r := range all {
		if r.Dismissed {
			dismissed = append(dismissed, r.Name)
		} else {
			printRecommendation(w, r)
		}
	}
	if len(dismissed) > 0 {
		printWrapped(w, "Dismissed recommendations:", strings.Join(dismissed, ", "))
	}
}

func printRecommendation(w io.Writer, r adminapi.Recommendation) {
	fmt.Fprintf(w, "  %s: change from %s to %s\n", r.Name, r.Current, r.Recommended)
	printWrapped(w, "    Benefit:    ", r.Benefit)
	printWrapped(w, "    Consequence:", r.Consequence)
	if r.Raise {
		printWrapped(w, "    Details:    ", "muster cluster version")
	}
	if r.Requires != "" {
		printWrapped(w, "    Requires:   ", r.Requires)
	}
}

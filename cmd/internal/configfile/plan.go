package configfile

import (
	"context"
	"fmt"

	"muster/feature/compliance"
	records "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

// maxChanges bounds one transaction, so that its audit entries are written within the request's timeout.
const maxChanges = 1000

// plan compares the file with the cluster and validates the changes with a dry run.
func (s *session) plan(ctx context.Context) (*Plan, error) {
	file, found := parse(s.YAML)
	plan := &Plan{Changes: []Change{}}
	s.domains = config.Domains(s.State)
	var changes []Change
	for _, section := range sections {
		node := file[section.key()]
		if node == nil || isNull(node) && !s.Prune { // with Prune, a section without items must be explicit
			continue
		}
		differences, err := section.compare(ctx, s, node, &found)
		if err != nil {
			return nil, err
		}
		for _, change := range differences {
			if change.Action == Remove && !s.Prune {
				plan.Unlisted = append(plan.Unlisted, change)
			} else {
				changes = append(changes, change)
			}
		}
	}
	if len(changes) > maxChanges {
		found = append(found, fmt.Sprintf("it has %d changes, and the limit is %d; apply it in parts", len(changes), maxChanges))
	}
	if len(found) > 0 {
		return nil, found.err()
	}
	s.dryRun = true
	defer func() { s.dryRun = false }()
	return plan, s.Executor.DryRun(ctx, func(ctx context.Context) error {
		if err := plan.order(ctx, changes); err != nil {
			return err
		}
		s.warnOfDomains(ctx, plan)
		return s.previewRetention(ctx, plan)
	})
}

// order adds the changes in an order in which all succeed. It retries a rejected change after the others, because it
// may depend on one of them: a wall group, for example, can be deleted only after its wall.
func (p *Plan) order(ctx context.Context, changes []Change) error {
	for len(changes) > 0 && ctx.Err() == nil {
		var rejected []Change
		var found problems
		for _, change := range changes {
			if err := change.run(ctx); err != nil {
				rejected, found = append(rejected, change), append(found, change.problem(err))
			} else {
				p.Changes = append(p.Changes, change)
			}
		}
		if len(rejected) == len(changes) {
			return found.err()
		}
		changes = rejected
	}
	return ctx.Err()
}

// warnOfDomains adds the changed settings that name a domain that does not exist after the dry run.
func (s *session) warnOfDomains(ctx context.Context, plan *Plan) {
	after := operation.Pending[fsm.Reader](ctx, s.State)
	for _, change := range plan.Changes {
		if change.Section != settings.name {
			continue
		}
		value, _, _ := config.Effective(after, change.Name, 0)
		if warning := config.DomainWarning(after, change.Name, value); warning != "" {
			plan.Warnings = append(plan.Warnings, change.Name+": "+warning)
		}
	}
}

// previewRetention adds the existing data that the changes of the dry run would delete.
func (s *session) previewRetention(ctx context.Context, plan *Plan) error {
	after := operation.Pending[fsm.Reader](ctx, s.State)
	for _, change := range plan.Changes {
		if change.Section != settings.name || !compliance.Previews(change.Name) {
			continue
		}
		proposal := complianceapi.Proposal{Name: change.Name, Value: "default"}
		if change.Action != Remove {
			proposal.Value, _, _ = config.Effective(after, change.Name, 0)
		}
		preview, err := complianceapi.OpRetentionPreview.Do(ctx, s.Executor, proposal)
		if err != nil {
			return err
		}
		for _, deletion := range preview.Deletions {
			// The preview assumes the current grace period, and would promise time to cancel that there is not.
			if change.Name != records.Grace.Name() && records.Grace.Get(after, 0) < records.Grace.Get(s.State, 0) {
				return fault.New(fault.NotAcceptable, "config.diff", change.Name,
					"the file shortens retention.grace and also deletes existing data through "+change.Name+"; apply these two changes separately")
			}
			plan.Deletions = append(plan.Deletions, deletion.Summary)
		}
	}
	return nil
}

package site

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"muster/cmd/internal/configfile"
	"muster/cmd/internal/modules"
	"muster/cmd/internal/node/operate"
	"muster/edges/http/adminapi"
	"muster/edges/http/console"
	"muster/internal/fault"
	"muster/internal/operation"
)

type object = map[string]any

// declared returns the operations of a node.
func declared() []operation.Operation {
	var x operation.Executor
	new(operate.Operator).Register(&x)
	return operation.Sorted(slices.Concat(
		x.All(),
		modules.DeclaredOperations(),
		configfile.Cluster{}.Operations(),
		console.Operations(),
		[]operation.Operation{adminapi.OpClusterDiagnose.Operation},
	))
}

// call is an operation with a sample input.
type call struct {
	operation string
	input     string // JSON; $NAME stands for the latest member NAME in a result of the same sequence
	variant   string // tells apart the rows of one operation
}

func (c call) row() string { return strings.TrimSpace("operation " + c.operation + " " + c.variant) }

// sequence is calls that depend on each other. It undoes its changes, so that it can run again.
type sequence []call

// needsSample is false for a read that takes no input.
func needsSample(o operation.Operation) bool {
	hasCustomInput := o.Custom && o.Input().NumField() > 0
	isUnreachable := o.Custom && o.Route == ""
	return o.Changes || hasCustomInput || isUnreachable || slices.ContainsFunc(o.Fields(), operation.Field.Required)
}

func hasSample(name string) bool {
	return slices.ContainsFunc(slices.Concat(samples...), func(c call) bool { return c.operation == name })
}

// noSample is the reason for which a run and a test fail.
const noSample = "HAS NO SAMPLE INPUT"

// unmeasured returns the operations and pages that are left out, with the reasons.
func unmeasured(operations []operation.Operation) map[string]string {
	reasons := map[string]string{}
	for name, reason := range skipped {
		reasons["operation "+name] = reason
	}
	for _, o := range operations {
		if needsSample(o) && !hasSample(o.Name) && skipped[o.Name] == "" {
			reasons["operation "+o.Name] = noSample
		}
	}

	for _, page := range declaredPages(operations) {
		if reason := skippedPages[page]; reason != "" {
			reasons["page /"+page] = reason
		} else if strings.Contains(page, "{") && pageSamples[page] == nil {
			reasons["page /"+page] = noSample
		}
	}
	return reasons
}

func (n *node) measureOperations(ctx context.Context) {
	ctx = operation.WithConsent(ctx, operation.Confirmed)
	byName := map[string]operation.Operation{}
	for _, o := range declared() {
		byName[o.Name] = o
		if needsSample(o) || hasSample(o.Name) || skipped[o.Name] != "" {
			continue
		}

		n.record(ctx, call{operation: o.Name}.row(), func() (time.Duration, error) {
			used, err := n.cpuOfRead(func() error { return n.run(ctx, o, "{}", object{}) })
			if isRefusal(err) {
				err = unavailable{err}
			}
			return used, err
		})
	}

	for _, calls := range samples {
		if slices.ContainsFunc(calls, func(c call) bool { return n.options.selects(c.row()) }) {
			n.measureSequence(ctx, calls, byName)
		}
	}
}

// isRefusal reports whether the node said that an integration is off.
func isRefusal(err error) bool {
	return fault.Is(err, fault.NotAcceptable) || fault.Is(err, fault.NotSupported) || fault.Is(err, fault.BadRequest)
}

// measureSequence makes all calls, also those whose rows are not selected.
func (n *node) measureSequence(ctx context.Context, calls sequence, byName map[string]operation.Operation) {
	results := object{}
	for _, c := range calls {
		o, input := byName[c.operation], expand(c.input, results)
		run := func() error { return n.run(ctx, o, input, results) }

		var used time.Duration
		var err error
		if o.Changes {
			used, err = n.cpuOfChange(ctx, run)
		} else {
			used, err = n.cpuOfRead(run)
		}
		n.record(ctx, c.row(), func() (time.Duration, error) { return used, err })
	}
}

var reference = regexp.MustCompile(`"\$(\w+)"`)

func expand(input string, results object) string {
	return reference.ReplaceAllStringFunc(input, func(quoted string) string {
		value, _ := json.Marshal(results[strings.Trim(quoted, `"$`)]) // it came from JSON
		return string(value)
	})
}

// run adds the members of the result to results. It follows a compliance search to its end.
func (n *node) run(ctx context.Context, o operation.Operation, input string, results object) error {
	in, err := decodeInput(o, input)
	for err == nil {
		var out any
		if err := n.Admin.Run(ctx, o, in, &out); err != nil {
			return err
		}

		members := object{}
		collect(out, members)
		maps.Copy(results, members)

		next, _ := members["next"].(string)
		if o.Name != "compliance.search" || next == "" || members["id"] != nil {
			return nil
		}
		err = json.Unmarshal(fmt.Appendf(nil, `{"after":%q}`, next), in)
	}
	return err
}

func decodeInput(o operation.Operation, input string) (any, error) {
	in := reflect.New(o.Input()).Interface()
	decoder := json.NewDecoder(strings.NewReader(input))
	decoder.DisallowUnknownFields()
	return in, decoder.Decode(in)
}

// collect finds the members of a JSON value, and those of the first element of each list. Outer ones take precedence.
func collect(value any, members object) {
	switch value := value.(type) {
	case []any:
		if len(value) > 0 {
			collect(value[0], members)
		}
	case object:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			collect(value[name], members)
		}
		maps.Copy(members, value)
	}
}

package commands

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/silence"
)

// NSOperations begins the nodes of commands that come from a feature's declaration.
const NSOperations = "urn:muster:operations"

// confirmField is the checkbox of a command that can delete something permanently.
const confirmField = "confirm-loss"

// declared makes a command of an operation: its fields are the form, its output is the result.
func declared(o operation.Operation) command {
	cmd := command{space: NSOperations, node: o.Name, operation: o.Name, name: strings.TrimSuffix(o.Help, ".")}
	for _, f := range o.Fields() {
		kind := textSingle
		switch {
		case f.Secret:
			kind = textPrivate
		case f.Values != nil:
			kind = listSingle
		case f.Type == "list":
			kind = textMulti
		case f.Type == "boolean":
			kind = boolean
		}
		cmd.form = append(cmd.form, field{name: f.Name, kind: kind, label: f.Help, required: !f.Optional && f.Type != "boolean", options: f.Values})
	}
	if o.Loss != "" {
		cmd.form = append(cmd.form, field{name: confirmField, kind: boolean, label: "Confirm: " + o.Loss})
	}
	if len(cmd.form) > 0 {
		cmd.ask = o.Help
	}
	cmd.run = func(ctx context.Context, r request) outcome {
		input, err := o.Fill(r.values)
		if err != nil {
			return outcome{err: r.x.Reject(ctx, o, "", err)}
		}

		consent := operation.AskFirst
		if answer := strings.Join(r.values[confirmField], ""); answer == "1" || answer == "true" {
			consent = operation.Confirmed
		}

		ctx, silent := silence.Watch(ctx)
		out, err := r.x.Do(operation.WithConsent(ctx, consent), o, input)
		if loss := operation.LossOf(err); loss != "" {
			err = fault.New(fault.NotAcceptable, o.Name, confirmField, loss+" Nothing was changed. Repeat the command with the box Confirm checked.")
		}
		note := strings.TrimSpace(o.Name + " is done. " + silence.Warning(silent.Names()))
		return outcome{err: err, note: note, fields: fieldsOf(out)}
	}
	return cmd
}

// fieldsOf shows an operation's output: a value is a field, a list has a line for each row.
func fieldsOf(out any) []resultField {
	text, err := json.Marshal(out)
	if err != nil {
		return nil
	}
	dec := json.NewDecoder(strings.NewReader(string(text)))
	if _, err := dec.Token(); err != nil { // the struct's brace
		return nil
	}
	var fields []resultField
	for dec.More() {
		key, _ := dec.Token() // what was marshalled just now is well-formed
		var value any
		if dec.Decode(&value) != nil {
			return fields
		}
		name := fmt.Sprint(key)
		fields = append(fields, resultField{name: name, kind: textMulti, label: strings.ReplaceAll(name, "_", " "), values: linesOf(value)})
	}
	return fields
}

func linesOf(value any) []string {
	list, ok := value.([]any)
	if !ok {
		return []string{fmt.Sprint(value)}
	}
	var lines []string
	for _, one := range list {
		row, ok := one.(map[string]any)
		if !ok {
			lines = append(lines, fmt.Sprint(one))
			continue
		}
		var parts []string
		for _, k := range slices.Sorted(maps.Keys(row)) {
			if v := fmt.Sprint(row[k]); v != "" {
				parts = append(parts, k+": "+v)
			}
		}
		lines = append(lines, strings.Join(parts, ", "))
	}
	return lines
}

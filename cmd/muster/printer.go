package main

import (
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"

	"muster/edges/http/adminapi"
	"muster/internal/admin/complianceapi"
	"muster/internal/operation"
)

// printer presents the result of a generated command.
type printer interface{ print(result any) error }

type jsonPrinter struct{ out io.Writer }

func (p jsonPrinter) print(result any) error { return printJSON(p.out, result) }

type textPrinter struct {
	*app
	confirmation string // stands in for a summary
}

func (p textPrinter) print(result any) error {
	if done, ok := result.(*adminapi.Done); ok {
		p.printDone(*done, p.confirmation)
		return nil
	}

	if p.confirmation != "" && operation.SummaryOf(result) == "" {
		fmt.Fprintln(p.out, oneLine(p.confirmation))
		if reflect.ValueOf(result).Elem().IsZero() {
			return nil
		}
	}
	return p.printResult(result)
}

// failed is the exit status of a trial that did not work.
func failed(result any) error {
	if operation.HasFailed(result) {
		return &outcome{failedStatus, "a check failed; see the output above"}
	}
	return nil
}

// printResult shows a struct for people: its summary, texts and numbers with their names, and lists as tables.
func (a *app) printResult(result any) error {
	v, t := reflect.Indirect(reflect.ValueOf(result)), newTable(a.out)
	summary := operation.SummaryOf(result)
	var lists []reflect.Value
	for _, f := range operation.JSONFields(v.Type()) {
		switch value := v.FieldByIndex(f.Index); {
		case !f.IsData:
			if summary != "" && value.Kind() == reflect.String {
				t.row(summary)
			}
		case value.Kind() == reflect.Slice && value.Type().Elem().Kind() == reflect.Struct:
			if !value.IsNil() || !strings.HasSuffix(f.Tag.Get("json"), ",omitzero") {
				lists = append(lists, value)
			}
		case !value.IsZero() || value.Kind() == reflect.Bool:
			t.row(label(f), cell(value))
		case v.IsZero() && f.Type == reflect.TypeFor[int]() && !f.Omitted: // "online 0" is the whole answer
			t.row(label(f), cell(value))
		}
	}
	if err := t.flush(); err != nil {
		return err
	}

	for _, list := range lists {
		if summary != "" && list.Len() == 0 {
			continue
		}
		if err := a.printList(list); err != nil {
			return err
		}
	}

	if operation.IsCutOff(result) {
		fmt.Fprintln(a.out, "The list is incomplete. To see more, "+continuation(result))
	}
	return nil
}

// continuation says how to get the rest of a list.
func continuation(result any) string {
	if found, ok := result.(*complianceapi.Found); ok {
		return "repeat the command with --after " + found.Next
	}
	return "narrow the query or raise its limit (see --help)."
}

func (a *app) printList(list reflect.Value) error {
	fields := operation.JSONFields(list.Type().Elem())
	var head []string
	for _, f := range fields {
		head = append(head, strings.ToUpper(label(f)))
	}
	t := newTable(a.out, head...)
	for i := range list.Len() {
		var cells []string
		for _, f := range fields {
			cells = append(cells, orDash(cell(list.Index(i).FieldByIndex(f.Index))))
		}
		t.row(cells...)
	}
	return t.flush()
}

func label(f operation.JSONField) string { return strings.ReplaceAll(f.JSON, "_", " ") }

// cell renders one value in a line, and what is inside it: what people wrote stays on its line.
func cell(v reflect.Value) string {
	switch x := v.Interface().(type) {
	case time.Time:
		return clock(x)
	case bool:
		return yes(x)
	case []string:
		return oneLine(strings.Join(x, ", "))
	case string:
		return oneLine(x)
	}
	var parts []string
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return ""
		}
		return cell(v.Elem())
	case reflect.Struct:
		for _, f := range operation.JSONFields(v.Type()) {
			value := v.FieldByIndex(f.Index)
			if text := cell(value); text != "" && !value.IsZero() {
				parts = append(parts, strings.TrimSpace(label(f)+" "+text))
			}
		}
		return strings.Join(parts, ", ")
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			parts = append(parts, cell(v.Index(i)))
		}
		if of := v.Type().Elem().Kind(); of == reflect.Struct || of == reflect.Slice || of == reflect.Map || of == reflect.Pointer {
			return strings.Join(parts, "; ")
		}
		return strings.Join(parts, ", ")
	case reflect.Map:
		for _, k := range v.MapKeys() {
			parts = append(parts, cell(k)+" "+cell(v.MapIndex(k)))
		}
		slices.Sort(parts)
		return strings.Join(parts, ", ")
	}
	return oneLine(fmt.Sprint(v.Interface()))
}

// oneLine replaces what would break a table, or steer the terminal.
func oneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			return ' '
		}
		return r
	}, s)
}

package site

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/node/operate"
	"muster/internal/operation"
)

func TestEveryOperationAndPageIsMeasuredOrSkipped(t *testing.T) {
	for row, reason := range unmeasured(declared()) {
		if reason == noSample {
			t.Errorf("%s: add a sample to samples.go or pages.go, or the reason why there is none to skipped.go or pages.go", row)
		}
	}

	for _, kind := range operate.Kinds {
		if !slices.Contains(pageSamples["reports/{name}"], "reports/"+kind.Name) {
			t.Errorf("add the report %s to pages.go", kind.Name)
		}
	}
}

func TestNewOperationIsNotLeftOutSilently(t *testing.T) {
	added := operation.Declare[operation.None, operation.None]("new.change", operation.Administrator, "Change it.",
		operation.Changes, operation.Confirms("changed"))
	report := Report{unmeasured: unmeasured([]operation.Operation{added.Operation})}

	if err := report.verdict(nil); err == nil || !strings.Contains(err.Error(), "operation new.change") {
		t.Errorf("the verdict is %v", err)
	}
}

func TestSamplesFitTheDeclarations(t *testing.T) {
	byName := map[string]operation.Operation{}
	for _, o := range declared() {
		byName[o.Name] = o
	}

	rows := map[string]bool{}
	for _, c := range slices.Concat(samples...) {
		o, ok := byName[c.operation]
		if !ok || rows[c.row()] {
			t.Fatalf("%s is not declared, or needs a variant", c.row())
		}
		rows[c.row()] = true

		if _, err := decodeInput(o, expand(c.input, nil)); err != nil {
			t.Errorf("%s: %v", c.row(), err)
		}
	}

	for name, reason := range skipped {
		_, isDeclared := byName[name]
		isStale := !isDeclared && reason != hasNoRoute
		if isStale || hasSample(name) {
			t.Errorf("%s is skipped, but is not declared or has a sample", name)
		}
	}

	pages := declaredPages(declared())
	for page := range pageSamples {
		if !slices.Contains(pages, page) {
			t.Errorf("the page %s has a sample, but is not declared", page)
		}
	}
	for page := range skippedPages {
		if !slices.Contains(pages, page) {
			t.Errorf("the page %s is skipped, but is not declared", page)
		}
	}
}

func TestReportHasTheWorstFirst(t *testing.T) {
	const ms = time.Millisecond
	report := Report{unmeasured: map[string]string{"operation a.b": "needs CUCM"}}
	report.addColumn(10).cells = map[string]cell{"flat": {cpu: 50 * ms}, "linear": {cpu: 20 * ms}, "off": {err: unavailable{errors.New("is off")}}}
	report.addColumn(100).cells = map[string]cell{"flat": {cpu: 50 * ms}, "linear": {cpu: 200 * ms}}

	var text strings.Builder
	if err := errors.Join(report.Write(&text), report.verdict(nil)); err != nil {
		t.Fatal(err)
	}
	const want = "ms at 10 users ms at 100 users factor work 20 200 10.0 linear 50 50 1.0 flat - - - off (is off) Left out: operation a.b: needs CUCM"
	if got := strings.Join(strings.Fields(text.String()), " "); got != want {
		t.Errorf("got %s", got)
	}

	report.columns[0].cells["flat"] = cell{err: errors.New("refused")}
	if report.verdict(nil) == nil {
		t.Error("a refused sample passes")
	}
}

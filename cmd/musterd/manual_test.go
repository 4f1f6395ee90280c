package main

import (
	"testing"

	"muster/docs"
	"muster/edges/http/console"
	"muster/edges/http/console/manual"
	"muster/monitor"
)

func TestEveryAlarmHasHelp(t *testing.T) {
	alarms := monitor.DeclaredAlarms()
	if len(alarms) < 100 {
		t.Fatalf("only %d alarms are declared", len(alarms))
	}

	embedded := manual.New(docs.Manual)
	for _, alarm := range alarms {
		if target := console.AlarmHelp(alarm.Name + "@node2"); !embedded.Has(target) {
			t.Errorf("the manual lacks %s: run make reference", target)
		}
	}
}

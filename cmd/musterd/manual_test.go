package main

import (
	"slices"
	"testing"

	"muster/docs"
	"muster/edges/http/console"
	"muster/edges/http/console/manual"
	"muster/monitor/health"
)

func TestEveryAlarmHasHelp(t *testing.T) {
	alarms := slices.DeleteFunc(health.Conditions(), func(c health.Condition) bool { return !c.IsAlarm() })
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

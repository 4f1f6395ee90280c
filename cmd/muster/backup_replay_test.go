package main

import (
	"testing"
	"time"

	"muster/replication/backup"
)

func TestRestoreAsksForUntilOnlyWithoutIt(t *testing.T) {
	now := time.Now()
	report := &backup.Report{Log: &backup.LogReport{Until: now, UndoneUntil: now.Add(time.Hour)}}
	contains(t, describeLog(report), "0 segments, replayed until")

	report.Log.RevocationsOnly = true
	contains(t, describeLog(report), "read only for later revocations", "requires --until")
}

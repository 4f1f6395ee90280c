package main

import (
	"strings"
	"testing"
)

func TestLongCellWidensNoOtherRow(t *testing.T) {
	var out strings.Builder
	long := strings.Repeat("x", 3000)

	table := newTable(&out, "WHO", "SUBJECT", "OUTCOME")
	table.row("alice", "a", "done")
	table.row("bob", long, "done")
	if err := table.flush(); err != nil {
		t.Fatal(err)
	}

	want := "WHO    SUBJECT  OUTCOME\nalice  a        done\nbob    " + long + "  done\n"
	if out.String() != want {
		t.Errorf("the table is\n%s", out.String())
	}
}

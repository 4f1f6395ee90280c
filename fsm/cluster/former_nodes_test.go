package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/log"
)

func newest(name string) cluster.Member {
	m := member(name)
	m.NewestVersion = log.NewestVersion
	return m
}

func TestFormerNodesKeepTheirNames(t *testing.T) {
	r := runningCluster(t, 3)
	r.Must(cluster.RemoveEntry(3)) // at cluster version 1, which stores no name

	r.Must(cluster.InitEntry(cluster.Init{ID: "c-2", Name: "New", Version: log.FormerNodeNames, Node: newest("restored"), Replaces: "c-1"}))
	token := cluster.HashToken([]byte("token"))
	r.Must(cluster.TokenEntry(token, fsmtest.Start.Add(time.Hour)))
	r.Must(cluster.RemoveEntry(cluster.NodeIDResult(r.Must(cluster.JoinEntry(token, newest("removed"))).Value)))

	if got := fmt.Sprint(cluster.NamesEver(r.M)); got != "map[1:n1 2:n2 4:restored 5:removed]" {
		t.Error(got)
	}
}

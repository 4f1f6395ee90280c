package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestSizeWithoutRedundancy(t *testing.T) {
	text, err := os.ReadFile("../../docs/operator/planning.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, figure := range []string{thousands(standaloneMiB) + " MiB", fmt.Sprint(standaloneLoginCPU, " s"), fmt.Sprint(standalonePresenceUS, " µs")} {
		if !strings.Contains(string(text), " "+figure) {
			t.Errorf("docs/operator/planning.md does not state %s: change both", figure)
		}
	}

	for users, nodes := range map[int]int{100: 1, 25_000: 1, 25_001: 2, 75_000: 3} {
		c := sizeCmd{Users: users, ClientsPerUser: 1, Contacts: 50, MessagesPer: 25, NoRedundancy: true}
		s := c.size()
		covered := s.MemoryBytes >= int64(users/nodes)*standaloneMiB<<20/standaloneUsers
		if s.Nodes != nodes || s.FailoverCores != 0 || s.FailoverMemoryBytes != 0 || !covered {
			t.Errorf("%d users: %+v", users, s)
		}

		c.WebChat = true
		if users == nodes*standaloneUsers && c.size().MemoryBytes <= s.MemoryBytes {
			t.Errorf("%d users: the web chat needs no more memory on a full node", users)
		}
	}

	c := sizeCmd{Users: 1, ClientsPerUser: 1, NoRedundancy: true, Witness: true}
	if err := c.check(); err == nil || !strings.Contains(err.Error(), "--no-redundancy must be") {
		t.Errorf("with a witness: %v", err)
	}
}

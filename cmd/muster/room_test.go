package main

import (
	"encoding/json"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/internal/admin/roomsapi"
	"muster/internal/testutil/slow"
)

// roomRig runs commands on a node with the users alice, bob and bob.smith.
type roomRig struct{ *accessRig }

func withRoomRig(t *testing.T, test func(r roomRig)) {
	nodetest.Run(t, func(t *testing.T) {
		r := roomRig{newAccessRig(t)}
		for _, name := range []string{alice, bob, "bob.smith@x.test"} {
			r.createUser(name, "")
		}
		test(r)
	})
}

func (r roomRig) run(line string) (printed string, status int) {
	var out strings.Builder
	status = run(r.t.Context(), append([]string{"--data", r.config.Data}, strings.Fields(line)...), strings.NewReader(""), &out, &out)
	return out.String(), status
}

func (r roomRig) says(line, want string) {
	r.t.Helper()
	if printed, status := r.run(line); status != 0 || !strings.Contains(printed, want) {
		r.t.Fatalf("%s: status %d, printed %q, want %q", line, status, printed, want)
	}
}

func (r roomRig) show(room string) (shown roomsapi.RoomDetails) {
	printed, _ := r.run("room show --json " + room)
	r.check(json.Unmarshal([]byte(printed), &shown))
	return shown
}

func TestBooleansTakeEverySpelling(t *testing.T) {
	slow.Test(t)
	withRoomRig(t, func(r roomRig) {
		for room, c := range map[string]struct {
			flag string
			want bool
		}{
			"a": {"--members-only", true}, "b": {"--members-only true", true}, "c": {"--members-only=true", true},
			"d": {"--members-only false", false}, "e": {"--members-only=false", false},
			"f": {"--members-only=no", false}, "g": {"--members-only=YES", true},
		} {
			r.says("room create "+c.flag+" "+room+" --owner alice", "The room "+room+" was created.")
			if r.show(room).MembersOnly != c.want {
				r.t.Errorf("room create %s: not %t", c.flag, c.want)
			}

			r.says("room configure "+room+" --members-only="+map[bool]string{true: "false", false: "true"}[c.want], "was configured")
			r.says("room configure "+c.flag+" "+room, "was configured")
			if r.show(room).MembersOnly != c.want {
				r.t.Errorf("room configure %s: not %t", c.flag, c.want)
			}
		}
	})
}

func TestAffiliationTellsUsersFromDomains(t *testing.T) {
	withRoomRig(t, func(r roomRig) {
		if printed, _ := r.run("room create lobby --owner alice"); printed != "The room lobby was created.\n" {
			r.t.Errorf("room create printed %q", printed)
		}
		r.says("room affiliation lobby bob outcast", "The affiliation of bob with lobby is now outcast.")
		r.says("room affiliation lobby Bob.Smith member", "is now member")
		if printed, status := r.run("room affiliation lobby bob.smiht outcast"); status == 0 || !strings.Contains(printed, "@DOMAIN") {
			r.t.Errorf("a mistyped name: status %d, %s", status, printed)
		}
		r.says("room affiliation lobby @spam.example outcast", "the whole domain spam.example")
		r.says("room affiliation lobby bob. outcast", "the whole domain bob ")

		var got []string
		for _, p := range r.show("lobby").Affiliations {
			got = append(got, p.JID+" "+p.Affiliation)
		}
		if want := "alice@x.test owner, bob outcast, bob.smith@x.test member, bob@x.test outcast, spam.example outcast"; strings.Join(got, ", ") != want {
			r.t.Errorf("got %q, want %s", got, want)
		}

		r.says("domain add second.test", "added")
		r.createUser("bob@second.test", "")
		if printed, status := r.run("room affiliation lobby@conference.x.test bob none"); status == 0 || !strings.Contains(printed, "full JID") {
			r.t.Errorf("a short name with two domains: status %d, %s", status, printed)
		}
		r.says("room create hall@conference.x.test --owner alice", "was created")
	})
}

func TestRoomCreateTakesTheOptions(t *testing.T) {
	withRoomRig(t, func(r roomRig) {
		r.says("room create lobby --owner alice --archive false --public false --max-occupants 7 --mention-all none --members-only", "was created")
		if got := r.show("lobby"); got.Archive || got.Public || got.MaxOccupants != 7 || got.MentionAll != "none" || !got.MembersOnly || !got.Persistent {
			r.t.Errorf("the room is %+v", got)
		}

		for command, want := range map[string]string{
			"room create hall --owner alice --persistent false": "--persistent: ",
			"room create hall --owner alice --hidden --public":  "--public: ",
			"room create hall --owner alcie":                    "--owner: there is no user alcie@x.test",
			"room configure lobby --persistent false":           "add --yes",
		} {
			if printed, status := r.run(command); status == 0 || !strings.Contains(printed, want) {
				r.t.Errorf("%s: status %d, %s", command, status, printed)
			}
		}
		r.says("room configure lobby --persistent false --yes", "was configured")
	})
}

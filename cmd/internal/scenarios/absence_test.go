package scenarios_test

import (
	"strings"
	"testing"
	"time"

	pubsub "muster/feature/messaging/pubsub/state"
	"muster/feature/presence/absence"
	"muster/feature/presence/choices"
	"muster/feature/presence/composed"
	"muster/feature/presence/endtime"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
	"muster/router/stanza"
)

const setLeave = "do absence.set user=alice@example.com message=On_leave"

func statusOf(p *stanza.Packet) string {
	if p == nil {
		return ""
	}

	status, ok := p.Child(stanza.NSClient, "status")
	if !ok {
		return ""
	}
	return p.Element(status).Text()
}

func wantStatus(t testing.TB, p *stanza.Packet, want string) {
	t.Helper()
	if got := statusOf(p); got != want {
		t.Errorf("the status is %q, want %q", got, want)
	}
}

// wantNotice checks the status of the last presence from alice's bare JID.
func (c *client) wantNotice(want string) {
	c.w.t.Helper()
	p := c.lastFrom(aliceJID)
	if wantStatus(c.w.t, p, want); want != "" && p != nil && p.Type != stanza.TypeUnavailable {
		c.w.t.Errorf("the notice has the type %q", p.Type)
	}
}

// choose publishes an item of the web chat's node for status, absence and alerts.
func (c *client) choose(id, payload string) {
	c.w.t.Helper()
	if answer := c.tryChoice(id, payload); answer.IsError() {
		c.w.t.Fatalf("the item was refused: %s", answer.Inner)
	}
}

func (c *client) tryChoice(id, payload string) *stanza.Packet {
	c.w.t.Helper()
	field := func(name, value string) string {
		return "<field var='" + name + "'><value>" + value + "</value></field>"
	}
	options := field("FORM_TYPE", stanza.NSPubSub+"#publish-options") + field("pubsub#access_model", "whitelist") + field("pubsub#max_items", "max")
	return c.request("", "set", "<pubsub xmlns='"+stanza.NSPubSub+"'><publish node='urn:muster:chat:status'><item id='"+id+"'>"+payload+"</item></publish>"+
		"<publish-options><x xmlns='jabber:x:data' type='submit'>"+options+"</x></publish-options></pubsub>")
}

func TestAbsence(t *testing.T) {
	slow.Test(t)
	for name, play := range map[string]func(w *world, bob *client){
		"the help desk sets and clears it": func(w *world, bob *client) {
			w.step(setLeave + " until=2000-01-18T00:00:00+01:00 deputy=Carol")
			bob.wantNotice("On leave (until 18 January 2000, deputy: carol@example.com)")
			wantIn(w.t.(*testing.T), string(bob.lastFrom(aliceJID).Inner), `back="2000-01-18"`)
			if got := w.explain(aliceJID); got.State != composed.Offline || got.Absence != "On leave" || got.Until != "2000-01-17T23:00:00Z" || got.Deputy != "carol@example.com" {
				w.t.Errorf("presence.explain has %+v", got)
			}

			w.step("do absence.clear user=alice@example.com")
			bob.wantNotice("")
		},
		"a later login and a probe get it": func(w *world, bob *client) {
			w.steps(setLeave, "online bob/phone 1")
			phone := w.client("bob/phone")
			phone.wantNotice("On leave")

			phone.take()
			phone.send("<presence type='probe' to='alice@example.com'/>")
			wantReceived(w.t.(*testing.T), phone, "On leave")
		},
		"it ends by itself, also after a failover": func(w *world, bob *client) {
			w.steps(setLeave+" until="+endtime.Format(time.Now().Add(time.Hour)), "kill 2", "wait 59m")
			if !strings.HasPrefix(statusOf(bob.lastFrom(aliceJID)), "On leave") {
				w.t.Error("it has ended early")
			}

			w.step("wait 2m")
			bob.wantNotice("")
			if got := w.do("absence.show", []string{"user=" + aliceJID}).(*absence.Shown); got.Absent {
				w.t.Errorf("absence.show has %+v", got)
			}
		},
		"it applies while she is online, and after her logout": func(w *world, bob *client) {
			w.step("online alice/desk 1")
			w.client("alice/desk").choose("absence", "<absence xmlns='urn:muster:chat'>On leave</absence>")
			wantStatus(w.t, bob.lastFrom(aliceJID+"/Status"), "On leave")
			if got := w.stateOf("alice"); got != composed.OutOfOffice {
				w.t.Errorf("the state is %s", got)
			}

			w.step("close alice/desk")
			bob.wantNotice("On leave")
			if p := bob.lastFrom(aliceJID + "/Status"); p.Type != stanza.TypeUnavailable {
				w.t.Error("she still looks online")
			}
		},
		"the web chat's status message stays until it expires": func(w *world, bob *client) {
			w.step("online alice/chat 1")
			w.client("alice/chat").choose("current", "<status xmlns='urn:muster:chat' until='"+endtime.Format(time.Now().Add(time.Hour))+"'>At the dentist</status>")
			w.step("close alice/chat")
			bob.wantNotice("At the dentist")

			w.step("wait 61m")
			bob.wantNotice("")
		},
		"the calendar's out-of-office period": func(w *world, bob *client) {
			end := time.Now().Add(5 * time.Hour)
			w.steps("set presence.end_times true", "meeting alice 0s 5h out-of-office", "wait 10m")
			bob.wantNotice("Out of office")
			if got := endtime.Of(bob.lastFrom(aliceJID)); got.Sub(end).Abs() > time.Second {
				w.t.Errorf("it ends at %v, want %v", got, end)
			}

			w.step("wait 5h")
			bob.wantNotice("")
		},
		"a temporary subscriber gets it": func(w *world, _ *client) {
			w.steps("set presence.auto_approve true", "online carol/pc 1", setLeave)
			carol := w.client("carol/pc")
			carol.send(strings.Replace(watchBob, "bob", "alice", 1))
			carol.wantTemporary("unavailableOn leave")
		},
		"a message gets no automatic reply": func(w *world, bob *client) {
			w.steps(setLeave, "forget")
			bob.write("are you there?")
			w.step("quiet")
		},
		"a deputy's JID that has another holder is not shown": func(w *world, _ *client) {
			w.steps(setLeave+" deputy=carol", "delete carol", "wait 5s", "users carol", "online bob/phone 1")
			w.client("bob/phone").wantNotice("On leave")
		},
		"a deputy is not named across a wall": func(w *world, bob *client) {
			w.step(setLeave + " deputy=carol")
			bob.wantNotice("On leave (deputy: carol@example.com)")
			w.separateFromBob("carol@example.com")
			w.step("wait 2s")
			bob.wantNotice("On leave")
		},
		"a renamed deputy is followed": func(w *world, _ *client) {
			w.step(setLeave + " deputy=carol")
			w.step("wait 1s")
			w.must(user.RenameEntry("carol@"+domain, "caroline@"+domain))
			w.finishRenames()
			w.step("online bob/phone 1")
			w.client("bob/phone").wantNotice("On leave (deputy: caroline@example.com)")
		},
		"it hides her meetings": func(w *world, bob *client) {
			w.steps("online alice/desk 1", "meeting alice 0s 1h busy", "wait 10m", setLeave)
			wantStatus(w.t, bob.lastFrom(aliceJID+"/Status"), "On leave")
		},
		"a re-created user has none": func(w *world, bob *client) {
			w.steps(setLeave, "delete alice", "wait 5s", "users alice", "befriend alice bob", "online bob/phone 1")
			w.client("bob/phone").wantNotice("")
			bob.wantNotice("")
		},
	} {
		t.Run(name, func(t *testing.T) { withColleagues(t, play) })
	}
}

func TestAbsenceIsHidden(t *testing.T) {
	asAlice := func(w *world, act func(alice *client)) {
		w.step("login alice/desk 1")
		act(w.client("alice/desk"))
		w.step("close alice/desk")
	}
	for name, hide := range map[string]func(w *world){
		"block": func(w *world) {
			asAlice(w, func(alice *client) {
				alice.request("", "set", "<block xmlns='urn:xmpp:blocking'><item jid='bob@example.com'/></block>")
			})
		},
		"default privacy list": func(w *world) {
			asAlice(w, func(alice *client) {
				alice.privacy("<list name='invisible'><item action='deny' order='1'><presence-out/></item></list>")
				alice.privacy("<default name='invisible'/>")
			})
		},
		"wall": (*world).separate,
		"cancelled subscription": func(w *world) {
			asAlice(w, func(alice *client) { alice.send("<presence type='unsubscribed' to='bob@example.com'/>") })
		},
	} {
		t.Run(name, func(t *testing.T) {
			withColleagues(t, func(w *world, bob *client) {
				w.step(setLeave)
				bob.wantNotice("On leave")
				hide(w)
				bob.wantNotice("")

				w.steps("do absence.set user=alice@example.com message=Secret", "online bob/phone 1", "online carol/pc 2")
				for _, name := range []string{"bob/pad", "bob/phone", "carol/pc"} {
					c := w.client(name)
					c.send("<presence type='probe' to='alice@example.com'/>")
					c.send(strings.Replace(watchBob, "bob", "alice", 1))
					for _, p := range c.seen {
						if strings.Contains(string(p.Inner), "Secret") {
							t.Errorf("%s got %s", name, p.AppendTo(nil))
						}
					}
				}
			})
		})
	}
}

// TestInvisibleUserLooksOffline: a contact notices neither her login nor her logout, and gets what an offline user shows.
func TestInvisibleUserLooksOffline(t *testing.T) {
	for name, state := range map[string]string{"On leave": setLeave, "": "meeting alice 0s 5h busy"} {
		t.Run(state, func(t *testing.T) {
			withColleagues(t, func(w *world, bob *client) {
				w.steps("set presence.end_times true", state, "wait 6m", "login alice/desk 1", "forget")
				alice := w.client("alice/desk")
				alice.goInvisible()
				alice.choose("alerts", quietUntilOne)
				w.step("forget")
				alice.send("<presence/>")
				bob.quiet("bob")

				w.step("online bob/phone 1")
				w.client("bob/phone").wantNotice(name)
				bob.wantPause("true", "2000-01-01T01:00:00Z", "true")

				w.steps("forget", "close alice/desk", "wait 1m")
				for _, p := range bob.take() {
					if p.Type != stanza.TypeUnavailable || len(p.Children) > 0 { // a client's node drops that for a hidden resource
						t.Errorf("at her logout, bob got %s", p.AppendTo(nil))
					}
				}
			})
		})
	}
}

func TestGoingInvisibleShowsTheAbsence(t *testing.T) {
	withColleagues(t, func(w *world, bob *client) {
		w.steps("online alice/desk 1", setLeave)
		w.client("alice/desk").goInvisible()
		bob.wantNotice("On leave")
	})
}

func TestAbsenceIsRefused(t *testing.T) {
	withColleagues(t, func(w *world, _ *client) {
		for _, c := range []struct{ field, value, want string }{
			{"user", "nobody@example.com", "no user"},
			{"message", strings.Repeat("长", 201), "at most 200"},
			{"message", "two\nlines", "one line"},
			{"until", "18.01.2027", "is not a date"},
			{"until", "1999-12-31", "already passed"},
			{"deputy", "nobody", "no user nobody@example.com"},
			{"deputy", "alice", "another user"},
		} {
			fields := map[string][]string{"user": {aliceJID}, "message": {"On leave"}}
			fields[c.field] = []string{c.value}
			o, in := w.operation("absence.set", fields)
			if _, err := w.router.Do(w.t.Context(), o, in); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s %q: %v, want %q", c.field, c.value, err, c.want)
			}
		}
	})
}

func TestChoicePastItsLimitIsRefused(t *testing.T) {
	withColleagues(t, func(w *world, _ *client) {
		w.step("online alice/desk 1")
		for _, c := range []struct {
			id, element, unit string
			limit             int
			want              string
		}{
			{"absence", "absence", "长", 200, "to 200 characters"},
			{"current", "status", "长", 200, "to 200 characters"},
			{"alerts", "alerts", "<quiet day='1' from='18:00' to='19:00'/>", 14, "at most 14 periods"},
		} {
			payload := func(n int) string {
				return "<" + c.element + " xmlns='urn:muster:chat'>" + strings.Repeat(c.unit, n) + "</" + c.element + ">"
			}
			stored := func() string {
				xml, _ := pubsub.PrivateNode(choices.Node).Item(w.machine, jid.MustParse(aliceJID), c.id)
				return string(xml)
			}

			w.client("alice/desk").choose(c.id, payload(c.limit))
			before := stored()
			answer := string(w.client("alice/desk").tryChoice(c.id, payload(c.limit+1)).Inner)
			if !strings.Contains(answer, "not-acceptable") || !strings.Contains(answer, c.want) || stored() != before {
				t.Errorf("%s past its limit: %s", c.id, answer)
			}
		}
	})
}

func TestStoredAbsencePastItsLimitIsShown(t *testing.T) {
	withColleagues(t, func(w *world, bob *client) {
		xml := "<absence xmlns='urn:muster:chat'>" + strings.Repeat("长", 201) + "</absence>"
		w.must(pubsub.PrivateNode(choices.Node).PublishEntry(w.machine, jid.MustParse(aliceJID), "absence", []byte(xml)))
		w.settle()
		bob.wantNotice(strings.Repeat("长", 200))
	})
}

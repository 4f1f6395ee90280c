package scenarios_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	pubsub "muster/feature/messaging/pubsub/state"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// The population of TestResumptionBudget. Connections, homes and rooms are spread over three nodes independently.
const (
	budgetUsers    = 36
	budgetContacts = 10
	budgetRooms    = 3 // per user
	budgetRoomSize = 12
)

const (
	markerNode = "urn:xmpp:mds:displayed:0"
	statusNode = "urn:muster:chat:status"
)

var webFeatures = []string{statusNode + "+notify", pubsub.BookmarksNode + "+notify", markerNode + "+notify"}

// costs are counts by name, summed over all nodes.
type costs map[string]float64

// TestResumptionBudget counts the work of a web chat login, and of a resumption after a crash. The latter includes its
// share of the failover: the failed node's rooms, and the sessions that only lose their home node.
//
// Each resumption comes with 1.7 attachments, because two thirds as many sessions only lose their home. Its scans are:
//
//	3.3  message.Missed: skipOldCopies and due read the user's archive, which is how they learn that it has nothing new
//	3.3  presence.bound and pubsub.greet read the roster, because a contact's presence or PEP item may have changed
//	2.0  pubsub.missedChanges, only while the node has run for less than Router.LongestAbsence
//	1.7  pubsub.greetSubscriber finds the user's subscriptions at publish-subscribe services
//	1.5  push.replayJoined reads the push registrations, once for each new actor
//	1.2  rooms.begin reads the last message and the groups of a room that has moved, and the lost sessions
//	9.4  jobs and changes of the topology, which cost the same for any number of clients
//
// Its RPCs are:
//
//	5.0  rooms.back, for each room and attachment: only the room knows which presence the session has missed
//	4.2  rooms.wake, .report, .here and .copy, for the rooms that may have moved or lost their backup node
//	1.8  session.fetch and .copy read the presence view from its keeper, and give it a new one
//	0.2  jobs
func TestResumptionBudget(t *testing.T) {
	login := costs{"log entries": 6, "session records": 3.5, "RPCs": 20, "scans": 37, "stanzas": 54}
	resumption := costs{"log entries": 3.2, "session records": 1, "RPCs": 13, "scans": 27.5, "stanzas": 7}

	for _, readers := range []int{0, 1000} {
		t.Run(fmt.Sprint(readers, " readers"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWebCluster(t, max(budgetUsers, readers))
				defer w.close()

				w.wantCosts("login", budgetUsers, login, w.logIn)
				time.Sleep(2 * time.Minute) // a node that has just started takes other paths
				for i := range readers {
					w.publishPrivate(i, markerNode)
				}
				w.read(5 * time.Second)

				w.wantCosts("resumption", budgetUsers/3, resumption, w.failOver)
				w.wantEverybodyInRooms()
			})
		})
	}
}

// A slow failover must not get slower because of the clients that have yet to return.
func TestWaitingBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWebCluster(t, budgetUsers)
		defer w.close()
		readsPerMinute := func() float64 {
			reads := func() uint64 { return w.nodes[1].stores[1].Gets() + w.nodes[2].stores[1].Gets() }
			time.Sleep(time.Minute)
			before := reads()
			time.Sleep(time.Minute)
			return float64(reads() - before)
		}

		w.logIn()
		idle := readsPerMinute()
		w.crash(3)
		if extra := (readsPerMinute() - idle) / (budgetUsers / 3); extra > 6 {
			t.Errorf("each absent client costs %.1f reads of the message store per minute", extra)
		}

		w.resumeLost()
		w.read(15 * time.Second)
		w.wantEverybodyInRooms()
	})
}

// webCluster is a cluster whose users run the web chat.
type webCluster struct {
	*world
	pages []*managedClient
	rooms []jid.JID
}

func webUser(i int) jid.JID { return jid.JID{Local: fmt.Sprint("u", i), Domain: domain} }

func newWebCluster(t *testing.T, accounts int) *webCluster {
	w := &webCluster{world: newCluster(t, 3)}
	w.noProbes.Store(true)
	for i := range accounts {
		w.addUser(webUser(i).Local, false)
	}

	for i := range budgetUsers {
		w.step(fmt.Sprintf("home u%d %d", i, 1+i/3%3))
		w.publishPrivate(i, statusNode)
		for j := range budgetContacts / 2 {
			w.befriend(webUser(i).Local, webUser((i+j+1)%budgetUsers).Local)
		}
	}

	for i := 0; len(w.rooms) < budgetUsers*budgetRooms/budgetRoomSize; i++ {
		room := jid.JID{Local: fmt.Sprint("room", i), Domain: "conference." + domain}
		if home, _ := w.router.ServiceHome(room); int(home) == 1+len(w.rooms)%3 {
			w.rooms = append(w.rooms, room)
		}
	}
	return w
}

func (w *webCluster) roomsOf(user int) []jid.JID {
	return w.rooms[user/budgetRoomSize*budgetRooms:][:budgetRooms]
}

func (w *webCluster) publishPrivate(user int, node string) {
	options := []pubsub.Given{
		{Name: "pubsub#access_model", Values: []string{"whitelist"}},
		{Name: pubsub.SendLast, Values: []string{"never"}},
	}
	item := pubsub.Item{ID: "current", XML: []byte(`<x xmlns="urn:x"/>`)}
	for _, e := range pubsub.PublishEntries(w.machine, webUser(user), node, options, item) {
		w.must(e)
	}
}

// logIn sends those stanzas of the web chat's login that change a session's state.
func (w *webCluster) logIn() {
	for i := range budgetUsers {
		c := &managedClient{w: w.world, node: uint32(1 + i%3), conn: &managedConn{}, read: map[string]int{}}
		s, err := w.nodes[c.node].router.Bind(w.t.Context(), router.BindRequest{User: webUser(i), Resource: "web",
			Sink: c.conn, Features: []router.FeatureRequest{{Space: stanza.NSCarbons, Local: "enable"}}})
		if err != nil {
			w.t.Fatal(err)
		}
		c.conn.s = s
		w.pages = append(w.pages, c)
		s.Record(router.Record{Key: []byte("key"), Timeout: 5 * time.Minute})
		w.settle()

		w.round(c, capsPresence(webFeatures),
			"<iq type='get' id='r'><query xmlns='jabber:iq:roster'/></iq>",
			"<iq type='get' id='b'><blocklist xmlns='urn:xmpp:blocking'/></iq>")

		var joins []string
		for _, room := range w.roomsOf(i) {
			joins = append(joins, fmt.Sprintf("<presence to='%s/u%d'/>", room, i))
		}
		w.round(c, joins...)
		w.read(time.Second)
	}
}

// round sends stanzas without waiting for the answers in between.
func (w *webCluster) round(c *managedClient, stanzas ...string) {
	for _, xml := range stanzas {
		p, err := stanza.ParsePacket([]byte(xml))
		if err == nil {
			p.From = c.conn.s.JID()
			err = c.conn.s.Receive(w.t.Context(), p)
		}
		if err != nil {
			w.t.Fatal(err)
		}
	}
	w.settle()
}

// read lets time pass, in which the pages read their stanzas.
func (w *webCluster) read(d time.Duration) {
	for range d / time.Second {
		time.Sleep(time.Second)
		for _, c := range w.pages {
			c.readAll(webFeatures)
		}
	}
}

func capsPresence(features []string) string {
	return fmt.Sprintf("<presence><c xmlns='%s' hash='sha-1' node='urn:client' ver='%s'/></presence>", stanza.NSCaps, verOf(features))
}

// readAll acknowledges the client's stanzas, and answers a query for its capabilities.
func (c *managedClient) readAll(features []string) {
	for _, p := range c.conn.Queue().Stanzas {
		if p.Type == stanza.TypeGet {
			(&client{w: c.w, session: c.conn.s}).explain(p, features)
		}
	}

	c.receive(0)
	c.acknowledge()
}

func (w *webCluster) failOver() {
	w.crash(3)
	w.resumeLost()
}

func (w *webCluster) resumeLost() {
	for i, c := range w.pages {
		if c.node == 3 {
			c.resume(uint32(1 + i%2))
		}
	}
}

// spent returns the costs since the cluster's start.
func (w *webCluster) spent() costs {
	sum := costs{}
	for _, n := range w.nodes {
		sum["RPCs"] += float64(n.router.Stats().Calls)
		sum["scans"] += float64(n.stores[0].Scans() + n.stores[1].Scans())
	}
	for _, c := range w.pages {
		sum["stanzas"] += float64(c.h)
	}

	for _, record := range slices.Concat(w.logs.Control.Records(), w.logs.Messages.Records()) {
		entries, err := log.Decode(record)
		if err != nil {
			w.t.Fatal(err)
		}
		for _, e := range entries {
			sum["log entries"]++
			if e.Kind == log.SessionPut {
				sum["session records"]++
			}
		}
	}
	return sum
}

// wantCosts compares the costs of an action per client with a budget. They include delayed work, such as checkpoints.
func (w *webCluster) wantCosts(what string, clients float64, budget costs, action func()) {
	w.t.Helper()
	before := w.spent()
	action()
	w.read(15 * time.Second)

	after := w.spent()
	for _, name := range slices.Sorted(maps.Keys(after)) {
		got := (after[name] - before[name]) / clients
		w.t.Logf("%s per %s: %.1f", name, what, got)
		if got > budget[name] {
			w.t.Errorf("%s per %s exceed the budget of %v", name, what, budget[name])
		}
	}
}

// wantEverybodyInRooms keeps a session that does not work from meeting the budget.
func (w *webCluster) wantEverybodyInRooms() {
	for i, room := range w.rooms {
		resumed := w.pages[i/budgetRooms*budgetRoomSize+2]
		resumed.send(fmt.Sprintf("<message type='groupchat' to='%s'><body>%s</body></message>", room, room.Local))
	}

	for i, c := range w.pages {
		var texts []string
		for _, room := range w.roomsOf(i) {
			texts = append(texts, room.Local)
		}
		c.wantOnce(texts...)
	}
}

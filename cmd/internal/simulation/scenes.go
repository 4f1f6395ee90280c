package simulation

import "strings"

// A scene is a sequence of steps that random drawing would seldom produce. Semicolons separate them. A, B and C stand
// for different users, X for a device that can resume, Y for any device, R for a room, K for a kind of group and N for a
// node.

// absences lists what B does before A's device X falls asleep, and what happens while it sleeps.
var absences = []struct{ before, during string }{
	{"subscribe A B; login B Y", "logout B Y"},
	{"subscribe A B; login B Y; login B web", "logout B web; status B Y"},
	{"subscribe A B; join B Y R yes", "vanish B Y"},
	{"subscribe A B; login B Y", "invisible B Y yes"},
	{"direct B Y A", "logout B Y"},
	{"login B Y", "direct B Y A"},
	{"chat B Y A", "chat B Y A; chat C phone A"},
	{"login A basic; login B Y", "reply B Y A basic; chat A basic B; reply B Y A X; chat A basic B; chat B Y A"},
	{"login A basic", "reply B Y A X; wait 4s"},
	{"direct A X B", "wait 4s"},
	{"join A X R yes; say B Y R", "say B Y R; status B Y"},
	{"join A X R yes; say B Y R", "say B Y R; join B Y R no"},
	{"join A X R yes; join B desk R yes; join B web R yes; status B web", "logout B web"},
}

// nodeFaults are the faults that a device sleeps through.
var nodeFaults = []string{"restart all", "restart all", "restart N", "kill N; wait 4s", "kill N; wait 4s", "kill all; wait 8s"}

// familyScenes make the rules of a family take effect, in the seeds that enable it.
var familyScenes = map[string]string{
	"policy":    "subscribe A B; say A X R; say B Y R; group K g1 A yes; group K g2 B yes; wall K yes; compare; chat A X B",
	"retention": "chat A X B; hold A yes; chat B X A; chat B X C; wait 25s; retain compliance.retention 20s",
}

// crashScene ends with the grace period of a client whose node may have crashed.
const crashScene = "heal; join A phone r1 yes; join B X r1 yes; vanish A phone; kill n1,n2; wait 45s"

// expiryScene lets a session expire whose messages another device has as copies. It needs the shorter resumption timeout.
const expiryScene = "heal; login A desk; login A phone; vanish A desk; reply B Y A desk; login A web; wait 40s"

// reportScene kills the nodes while the reports about a message wait for their commit.
const reportScene = "heal; login A desk; login B phone; wait 1s; after 70ms kill all; chat B phone A; wait 8s"

// restartScenes have clients wait for answers while a node goes.
var restartScenes = []string{"inquire 300ms; restart N", "inquire 300ms; kill N"}

// cast returns a function that adds scenes, all with the same users, devices and room.
func (g *generator) cast() func(scene string) {
	for len(g.users()) < 3 {
		g.add(*verbNamed("create"))
	}
	users := g.users()
	g.Shuffle(len(users), func(i, j int) { users[i], users[j] = users[j], users[i] })

	room := "r1"
	if g.script.Peer && g.IntN(3) > 0 {
		room = peerRoom
	}
	parts := strings.NewReplacer("A", users[0], "B", users[1], "C", users[2], "X", g.draw(oneOf("phone desk web")),
		"Y", g.draw(aDevice), "R", room, "K", g.draw(aKind), "N", g.draw(aNode))
	return func(scene string) { g.addScene(parts.Replace(scene)) }
}

func (g *generator) addScene(scene string) {
	for line := range strings.SplitSeq(scene, ";") {
		g.script.Steps = append(g.script.Steps, strings.Fields(line))
	}
}

// addOpening gives each user a contact and a room. Most pairs stay strangers, for directed presence and for leaks.
func (g *generator) addOpening() {
	users := g.users()
	for i, user := range users {
		parts := strings.NewReplacer("A", user, "B", users[(i+1)%len(users)], "Y", g.draw(aDevice))
		g.addScene(parts.Replace("member r1 A yes; subscribe A B; join A Y r1 yes"))
	}
}

// addAbsence lets a device sleep through two events, and possibly a node fault.
func (g *generator) addAbsence(withFault bool) {
	add := g.cast()
	first, second := absences[g.IntN(len(absences))], absences[g.IntN(len(absences))]
	byAnother := strings.NewReplacer("B", "C", "C", "B").Replace

	add("login A X")
	add(first.before)
	add(byAnother(second.before))

	add("drop A X")
	add(first.during)
	add(byAnother(second.during))
	if withFault {
		add("wait " + g.draw(oneOf("0s 2s 2s")))
		add(nodeFaults[g.IntN(len(nodeFaults))])
	}

	if g.IntN(3) == 0 {
		add("login A X") // during whatever faults there are
	}
	add("compare")
}

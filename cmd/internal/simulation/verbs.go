package simulation

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// verb is something that a script can do. The generator knows verbs only through this declaration.
type verb struct {
	name   string
	weight int // relative frequency in random scripts
	traits trait
	args   []*argument
	play   func(w *world, args []string) (applied bool) // false if the world lacks a precondition
}

type trait int

const (
	concurrent trait = 1 << iota // it changes no facts, so it can follow "after"
	preparing                    // it configures a site, so random scripts also begin with it
	lasting                      // it starts a fault, so random scripts tend to wait after it
)

const disrupting = concurrent | lasting

// family is a set of verbs that a seed enables together.
type family struct {
	name  string
	verbs []verb
}

// argument lists the values that the generator draws. Scripts may use others if they are valid.
type argument struct {
	values []string
	valid  func(string) bool
}

func oneOf(values string) *argument { return &argument{values: strings.Fields(values)} }

func matching(pattern, values string) *argument {
	return &argument{strings.Fields(values), regexp.MustCompile("^(" + pattern + ")$").MatchString}
}

func durations(least, most time.Duration, values string) *argument {
	return &argument{strings.Fields(values), func(s string) bool {
		d, err := time.ParseDuration(s)
		return err == nil && d >= least && d <= most
	}}
}

// maxWait and maxPeriod limit the durations that pass during a step, and all others.
const maxWait, maxPeriod = 15 * time.Minute, 100_000 * time.Hour

func (a *argument) accepts(value string) bool {
	return slices.Contains(a.values, value) || a.valid != nil && a.valid(value)
}

// duration parses a validated argument.
func duration(s string) time.Duration {
	d, _ := time.ParseDuration(s)
	return d
}

var (
	aName     = oneOf("a b c d e")
	aUser     = oneOf("a b c d e") // the generator prefers a name that is taken
	aFreeName = oneOf("a b c d e") // the generator prefers a name that is free
	aDevice   = oneOf("phone phone desk desk web basic")
	aRoom     = oneOf("r1 r2")
	anyRoom   = oneOf("r1 r2 " + peerRoom)
	aContact  = oneOf("x y z")
	aGroup    = oneOf("g1 g2")
	aKind     = oneOf("wall-group roster-group user-group")
	yesOrNo   = oneOf("yes yes yes no")
	aNode     = matching(`n\d`, "n1 n2 n3 leader follower")
	someNodes = matching(`n\d(,n\d)*`, "n1 n2 n3 leader follower peer n1,n2 n1,n3 n2,n3 followers all")
	aDuration = durations(0, maxWait, "200ms 500ms 1s 1s 2s 2s 4s 8s 25s 70s")
	aMoment   = durations(0, maxWait, "59ms 60ms 61ms 62ms 64ms 70ms 150ms") // around stepPause, so during the next step
)

func takes(args ...*argument) []*argument { return args }

// families[0] is part of every seed.
var families []family

func init() {
	families = []family{
		{"basics", []verb{
			{"create", 2, 0, takes(aFreeName), (*world).create},
			{"chat", 8, concurrent | preparing, takes(aUser, aDevice, aName), (*world).chat},
			{"reply", 4, concurrent, takes(aUser, aDevice, aUser, aDevice), (*world).reply},
			{"wait", 1, 0, takes(aDuration), (*world).wait},
			{"heal", 2, 0, nil, (*world).heal},
			{"audit", 0, 0, nil, (*world).audit},
			{"compare", 0, 0, nil, (*world).compare},
			{"after", 0, 0, takes(aDuration, oneOf("")), (*world).after},
		}},
		{"sessions", []verb{
			{"login", 2, concurrent | preparing, takes(aUser, aDevice), (*world).login},
			{"logout", 2, concurrent, takes(aUser, aDevice), (*world).logout},
			{"drop", 2, concurrent, takes(aUser, aDevice), (*world).drop},
			{"vanish", 1, concurrent, takes(aUser, aDevice), (*world).vanish},
			{"resume", 3, concurrent, takes(aUser, aDevice, oneOf("overlapping abandoned")), (*world).resume},
			{"chatter", 2, concurrent, takes(durations(0, maxWait, "1s 3s")), (*world).chatter},
			{"inquire", 1, concurrent, takes(durations(0, maxWait, "300ms")), (*world).inquire},
		}},
		{"content", []verb{
			{"correct", 2, 0, takes(aUser), (*world).correct},
			{"retract", 2, 0, takes(aUser), (*world).retract},
			{"note", 1, 0, takes(aUser, aDevice), (*world).note},
			{"upload", 2, preparing, takes(aUser, aDevice), (*world).upload},
		}},
		{"rosters", []verb{
			{"contact", 8, 0, takes(aUser, aDevice, aContact, yesOrNo), (*world).contact},
			{"subscribe", 2, preparing, takes(aUser, aUser), (*world).subscribe},
			{"status", 2, concurrent, takes(aUser, aDevice), (*world).status},
			{"invisible", 1, 0, takes(aUser, aDevice, oneOf("yes no")), (*world).invisible},
			{"direct", 1, concurrent, takes(aUser, aDevice, aUser), (*world).direct},
			{"block", 1, 0, takes(aUser, aUser, yesOrNo), (*world).block},
		}},
		{"rooms", []verb{
			{"member", 3, preparing, takes(aRoom, aUser, yesOrNo), (*world).member},
			{"join", 3, concurrent, takes(aUser, aDevice, anyRoom, yesOrNo), (*world).join},
			{"say", 6, concurrent, takes(aUser, aDevice, anyRoom), (*world).say},
			{"destroy", 1, 0, takes(aRoom), (*world).destroy},
			{"threshold", 1, preparing, takes(oneOf("0 1 2 3")), (*world).threshold},
		}},
		{"accounts", []verb{
			{"delete", 2, 0, takes(aUser), (*world).delete},
			{"undelete", 2, 0, takes(aFreeName), (*world).undelete},
			{"erase", 1, 0, takes(aUser), (*world).erase},
			{"purge", 1, 0, nil, (*world).purge},
			{"rename", 3, 0, takes(aUser, aFreeName), (*world).rename},
			{"enable", 2, 0, takes(aUser, yesOrNo), (*world).enable},
			{"password", 1, 0, takes(aUser), (*world).password},
			{"export", 1, 0, takes(aUser), (*world).exportUser},
			{"import", 2, 0, nil, (*world).importUser},
		}},
		{"policy", []verb{
			{"group", 3, preparing, takes(aKind, aGroup, aUser, yesOrNo), (*world).group},
			{"wall", 2, preparing, takes(aKind, yesOrNo), (*world).wall},
			{"role", 1, preparing, takes(aUser, yesOrNo), (*world).role},
			{"config-export", 1, preparing, nil, (*world).configExport},
			{"config-apply", 2, 0, nil, (*world).configApply},
		}},
		{"retention", []verb{
			{"retain", 1, preparing, takes(oneOf("archive.max_age compliance.retention"), durations(0, maxPeriod, "0s 20s 1h 720h")), (*world).retain},
			{"hold", 1, preparing, takes(aUser, yesOrNo), (*world).hold},
		}},
		{"peer", []verb{
			{"move", 2, preparing, takes(aUser), (*world).move},
		}},
		{"maintenance", []verb{
			{"set", 2, concurrent, nil, (*world).set},
			{"assign", 2, concurrent, takes(aUser, aNode), (*world).assign},
			{"failover", 1, concurrent, takes(aNode, oneOf("yes no")), (*world).failover},
			{"drain", 1, concurrent, takes(aNode), (*world).drain},
			{"lead", 1, concurrent, takes(aNode), (*world).lead},
			{"snapshot", 1, concurrent, takes(someNodes), (*world).snapshot},
			{"add", 1, 0, nil, (*world).add},
			{"remove", 1, 0, takes(aNode), (*world).remove},
		}},
		{"backups", []verb{
			{"backup", 1, preparing, nil, (*world).takeBackup},
			{"restore", 1, 0, nil, (*world).restore},
		}},
		{"log archive", []verb{
			{"schedule-backups", 1, preparing, nil, (*world).scheduleBackups},
			{"rewind", 2, 0, nil, (*world).rewind},
		}},
		{"machines", []verb{
			{"kill", 2, disrupting, takes(someNodes), (*world).kill},
			{"poweroff", 2, disrupting, takes(someNodes, oneOf("0 50 100")), (*world).powerOff},
			{"stop", 4, disrupting, takes(aNode), (*world).stop},
			{"start", 4, disrupting, takes(someNodes), (*world).start},
			{"restart", 1, concurrent, takes(someNodes), (*world).restart},
			{"image", 1, preparing, nil, (*world).image},
			{"revert", 1, lasting, takes(aNode), (*world).revert},
			{"refill", 3, 0, takes(aNode), (*world).refill},
			{"recover", 1, 0, takes(someNodes), (*world).recover},
		}},
		{"network", []verb{
			{"isolate", 2, disrupting, takes(someNodes), (*world).isolate},
			{"cut", 2, disrupting, takes(aNode, aNode, oneOf("both one-way")), (*world).cut},
			{"reset", 1, concurrent, takes(someNodes, someNodes), (*world).reset},
			{"delay", 1, concurrent, takes(durations(0, maxWait, "2ms 20ms 40ms")), (*world).delay},
			{"busy", 2, disrupting, takes(someNodes, durations(0, 2*time.Second, "100ms 400ms 700ms")), (*world).busy},
		}},
		{"disks", []verb{
			{"stall", 1, disrupting, takes(someNodes), (*world).stall},
			{"pause", 1, 0, takes(someNodes, durations(0, maxWait, "4s 7s 20s")), (*world).pause},
			{"slow", 1, disrupting, takes(someNodes, durations(0, maxWait, "20ms 100ms 600ms")), (*world).slow},
			{"fill", 2, disrupting, takes(someNodes, matching(`[1-9]\d{0,5}`, "200 100 30")), (*world).fill},
		}},
		{"clocks", []verb{
			{"clock", 2, disrupting, takes(aNode, durations(-maxPeriod, maxPeriod, "5s -5s 9h -9h 1000h -1000h")), (*world).setClock},
		}},
	}
	families = append(families, featureFamilies()...)
}

func verbNamed(name string) *verb {
	for _, f := range families {
		for i := range f.verbs {
			if f.verbs[i].name == name {
				return &f.verbs[i]
			}
		}
	}
	return nil
}

func (w *world) wait(args []string) bool {
	await(duration(args[0]), w.failed)
	return true
}

// after plays the rest of its line later, while the following steps run.
func (w *world) after(args []string) bool {
	w.background(func() {
		time.Sleep(duration(args[0]))
		w.play(args[1:])
	})
	return true
}

// background runs fn beside the script. An audit waits for it.
func (w *world) background(fn func()) {
	w.scheduled++
	go func() {
		fn()
		w.scheduled--
	}()
}

func (w *world) awaitBackground() { await(stepLimit, func() bool { return w.scheduled == 0 }) }

package simulation

import (
	"math/rand/v2"
	"slices"
	"time"
)

// The size of a random script. Idle nodes cost CPU time too, so waits are limited.
const (
	rounds        = 2 // an audit ends each
	stepsPerRound = 36
	waitPerScript = 80 * time.Second
)

type generator struct {
	*rand.Rand
	script Script
	mix    []verb   // each as often as its weight
	scenes []string // of the enabled families
	taken  map[string]bool
	waited time.Duration
}

// Generate returns the script of a seed. Each seed uses a random subset of the verbs, so that rare combinations are
// frequent in some (swarm testing).
func Generate(seed uint64) Script {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), script: Script{Seed: seed}, taken: map[string]bool{}}
	g.script.Nodes = []int{1, 1, 2, 2, 3, 3, 3, 3, 3, 3, 3, 5}[g.IntN(12)]
	g.script.Witness = g.script.Nodes == 2 && g.IntN(3) > 0
	g.script.NoBounce = g.IntN(2) == 0
	g.script.ResumeTimeout = []time.Duration{0, resumeGrace}[g.IntN(2)]
	g.chooseVerbs()

	for range 3 + g.IntN(2) {
		g.add(*verbNamed("create"))
	}
	g.addOpening()
	for _, v := range g.mix {
		for n := 1 + g.IntN(3); n > 0 && v.traits&preparing != 0; n-- {
			g.add(v)
		}
	}

	faultRound := g.IntN(rounds)
	for round := range rounds {
		if round > 0 {
			g.add(*verbNamed("audit"))
		}
		g.addRound(round == faultRound)
	}

	switch add := g.cast(); g.IntN(4) {
	case 0:
		add(crashScene)
	case 1:
		add(restartScenes[g.IntN(len(restartScenes))])
	case 2:
		if g.script.ResumeTimeout != 0 {
			add(expiryScene)
		}
	}

	g.script.Reports = g.IntN(3) == 0
	if g.script.Reports {
		g.cast()(reportScene)
	}
	return g.script
}

// addRound adds random steps, and among them an absence and the next of the families' scenes.
func (g *generator) addRound(withFault bool) {
	absenceAt, sceneAt := g.IntN(stepsPerRound), g.IntN(stepsPerRound)
	for i := range stepsPerRound {
		if i == absenceAt {
			g.addAbsence(withFault)
		}
		if i == sceneAt && len(g.scenes) > 0 {
			g.cast()(g.scenes[0])
			g.scenes = g.scenes[1:]
		}
		g.addRandom()
	}
}

func (g *generator) users() []string {
	return filter(aName.values, func(name string) bool { return g.taken[name] })
}

func (g *generator) chooseVerbs() {
	for i, f := range families {
		if i > 0 && g.IntN(3) > 0 {
			continue
		}
		g.script.Peer = g.script.Peer || f.name == "peer"
		if scene := familyScenes[f.name]; scene != "" {
			g.scenes = append(g.scenes, scene)
		}
		for _, v := range f.verbs {
			if i == 0 || v.traits&preparing != 0 || g.IntN(4) > 0 {
				g.mix = append(g.mix, slices.Repeat([]verb{v}, v.weight)...)
			}
		}
	}
}

func (g *generator) addRandom() {
	v := g.mix[g.IntN(len(g.mix))]
	if v.traits&concurrent != 0 && g.IntN(4) == 0 {
		g.add(v, "after", g.draw(aMoment))
	} else if g.add(v); v.traits&lasting != 0 && g.IntN(2) == 0 {
		g.add(*verbNamed("wait"))
	}
}

func (g *generator) add(v verb, prefix ...string) {
	step := Step{v.name}
	for _, arg := range v.args {
		step = append(step, g.draw(arg))
	}
	switch v.name {
	case "create", "delete", "erase":
		g.taken[step[1]] = v.name == "create"
	case "rename":
		if g.taken[step[1]] && !g.taken[step[2]] {
			g.taken[step[1]], g.taken[step[2]] = false, true
		}
	case "wait":
		if g.waited+duration(step[1]) > waitPerScript {
			return
		}
		g.waited += duration(step[1])
	}
	g.script.Steps = append(g.script.Steps, append(prefix, step...))
}

func (g *generator) draw(arg *argument) string {
	values := arg.values
	if arg == anyRoom && !g.script.Peer {
		values = aRoom.values
	}
	if arg == aUser || arg == aFreeName {
		if fitting := filter(values, func(name string) bool { return g.taken[name] == (arg == aUser) }); len(fitting) > 0 {
			values = fitting
		}
	}
	return values[g.IntN(len(values))]
}

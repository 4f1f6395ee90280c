package demo

import (
	"muster/cmd/internal/localcluster"
	"muster/internal/format/plural"
)

// describe says what there is and what to do next.
func (r *Runner) describe() {
	c := r.cluster
	r.say("\nCluster for %s with %s:", c.Domain, plural.Count(len(c.Nodes), "node", "nodes"))
	for _, n := range c.Nodes {
		r.say("  %s  STARTTLS %s  direct TLS %s  https://%s/health/ready  process %d", n.Name, n.Addresses.Client, n.Addresses.ClientTLS, n.Addresses.HTTPS, n.PID)
	}
	r.say("\nUsers:\n  %s  %s  (administrator)", c.Admin.JID, c.Admin.Password)
	const shown = 5
	for i, u := range c.Users {
		if i == shown {
			r.say("  … and %d more in %s", len(c.Users)-shown, localcluster.File(c.Dir))
			break
		}
		r.say("  %s  %s", u.JID, u.Password)
	}
	r.say("\nWhat to do next:")
	if c.People {
		r.invite()
		return
	}

	r.say("  open %s in a browser, accept the trial certificate, and log in as admin", console(c.Nodes[0]))
	r.say("  open %schat/ in another window, and log in as %s to try the web chat", console(c.Nodes[0]), localOf(c.Users[0].JID))
	r.say("  log in with any XMPP client: address as above, server %s, and trust %s", c.Nodes[0].Addresses.Client, c.CA)
	r.say("  %s", r.command("--data", c.Nodes[0].Data, "status"))
	r.say("  %s", r.command("--data", c.Nodes[0].Data, "replication", "runtimestate"))
	r.say("  %s", r.command("demo", "phone", "--dir", r.Plan.Dir, localOf(c.Users[0].JID), "--off-hook"))
	if last := len(c.Nodes); last > 1 {
		r.say("  kill -9 %d and watch; %s starts %s again", c.Nodes[last-1].PID, r.again(last), c.Nodes[last-1].Name)
	}
	r.sayHowToStop("make run CLEAN=1")
}

func (r *Runner) sayHowToStop(cleanCommand string) {
	r.say("Everything is described in %s. Ctrl-C stops the cluster; the same command starts it again, with --clean a new one (%s).",
		localcluster.File(r.cluster.Dir), cleanCommand)
}

// invite ends the output with the visitor's way through the demo. She chats on the last node and kills that one, so her
// session fails over while the console stays open on the first.
func (r *Runner) invite() {
	c := r.cluster
	last := len(c.Nodes) - 1
	r.say("  open the console at %s, accept the demo's certificate, and log in as admin", console(c.Nodes[0]))
	r.say("  log in with any XMPP client: JID as above, server %s, and trust %s", c.Nodes[0].Addresses.Client, c.CA)
	r.say("  %s", r.command("--data", c.Nodes[0].Data, "status"))
	r.say("  in the web chat, search for \"engineer\", follow the group Support, and acknowledge the post in Company news")
	r.sayHowToStop("make run DEMO=1 CLEAN=1")

	r.say("\nWrite to a colleague in the web chat. Your browser will warn about the demo's certificate; accept it:")
	r.say("  %schat/", console(c.Nodes[last]))
	r.say("  user %s, password %s", localOf(c.Users[0].JID), c.Users[0].Password)
	if c.survivesFailure() {
		r.say("Then kill the node that serves your chat, and keep writing (to reload the page, use %schat/):", console(c.Nodes[0]))
		r.say("  kill -9 $(cat %s)", shellWord(pidFile(r.Plan.Dir, last)))
	}
}

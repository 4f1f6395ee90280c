package simulation

import (
	"io"
	"time"

	"muster/cmd/internal/callmanager"
)

// integrations connect the main cluster to an external system on the workstation, and disconnect it again.
var integrations = map[string]func(operator) bool{
	"cucm":      operator.synchronizeCUCM,
	"syslog":    operator.notifySyslog,
	"siem":      operator.exportAudit,
	"sip-users": operator.migrateSIPUser,
}

// integrate needs an undisturbed world: a publisher that restarts before its first CUCM synchronization waits for it.
func (w *world) integrate(args []string) bool {
	return w.undisturbed() && integrations[args[0]](operator{w, w.main})
}

// synchronizeCUCM provisions new users, deprovisions them all, and then has CUCM reject the password.
func (o operator) synchronizeCUCM() bool {
	const people, password = 6, "password of CUCM" // up to five users may leave without confirmation
	name := o.w.unique("cucm")
	server, err := callmanager.Listen(workstation+":8443", callmanager.Options{People: people, Prefix: name + "-", User: "muster", Password: password})
	if err != nil {
		return false
	}
	defer server.Close()

	// A cluster that is restored to this moment waits that long for the server, which is gone by then.
	if !o.set("monitor.publisher_timeout", "30s") {
		return false
	}
	if o.w.result.Counts["rollbacks"] == 0 { // otherwise the cluster may still have the server of such a moment
		defer o.reset("monitor.publisher_timeout")
	}

	if !o.run("sync.connect", input{"name": name, "servers": server.Address, "user": "muster", "certificate": string(server.Certificate)}) {
		return false
	}
	defer o.run("sync.disconnect", input{"name": name})
	type status struct {
		State   string
		Waiting int
	}
	reaches := func(done func(status) bool) bool {
		return await(5*time.Second, func() bool {
			var s status
			return o.query("sync.status", nil, &s) && done(s)
		})
	}
	if !o.run("sync.password", input{"callmanager": name, "password": password}) || !reaches(func(s status) bool { return s.State == "up to date" }) {
		return false
	}
	for _, person := range server.People() {
		server.Change("remove", person.UserID)
	}
	return o.run("sync.now", nil) && reaches(func(s status) bool { return s.Waiting > 0 }) &&
		o.run("sync.confirm", nil) && reaches(func(s status) bool { return s.Waiting == 0 }) &&
		server.Set("password", true) && o.run("sync.now", nil) && reaches(func(s status) bool { return s.State == "failing" })
}

// notifySyslog has a syslog server as an alarm destination for a moment.
func (o operator) notifySyslog() bool {
	const address = workstation + ":601"
	listener, err := o.w.Net.Host(workstation).Listen(address)
	if err != nil {
		return false
	}
	defer listener.Close()
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
	}()
	if !o.set("notify.syslog", "tcp://"+address) {
		return false
	}
	o.run("alarm.test", input{"channel": "syslog"}) // stores a variable
	time.Sleep(2 * time.Second)                     // for the job that sends alarms
	return o.reset("notify.syslog")
}

// migrateSIPUser lists a user of a SIP server that shares the domain, and then creates the account here.
func (o operator) migrateSIPUser() bool {
	user := userJID(o.w.unique("sip-user"))
	var listed struct{ Changed int }
	defer o.reset("sipfederation.routes")
	defer o.reset("sipfederation.intradomain")
	return o.set("sipfederation.routes", imDomain+"="+workstation+":5061") &&
		o.set("sipfederation.intradomain", imDomain+"=advanced") && // routes only the listed users
		o.query("sipfederation.add-users", input{"addresses": []string{user}}, &listed) && listed.Changed == 1 &&
		o.runRow("user.create", input{"jid": user, "password": o.w.unique("password-")})
}

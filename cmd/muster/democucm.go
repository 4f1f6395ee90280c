package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"muster/cmd/internal/callmanager"
	"muster/cmd/internal/demo"
	"muster/feature/identity/cucm/state"
	"muster/internal/fault"
	"muster/internal/security/certs"
)

type demoCallManagerCmd struct {
	Dir    string `default:"run" help:"Directory of the demo cluster."`
	Users  int    `default:"1000" help:"Number of simulated CUCM users. A few users with special characters in their names are always added."`
	Name   string `placeholder:"NAME" help:"Simulate an additional CUCM cluster with this name and its own users."`
	Listen string `placeholder:"HOST:PORT" help:"Listen address (default: 127.0.0.1, first node's console port + 1)."`
}

// unusual are user ids that call managers allow.
var unusual = []string{"o'brien", "smith&jones", "a@b", "Ada", "ada"}

// passwordOfTrial is known to all, as the address is on this machine only.
const passwordOfTrial = "call-manager"

// Run plays a call manager beside a demo cluster, until it is interrupted.
func (c *demoCallManagerCmd) Run(a *app) error {
	if c.Users < 0 || c.Users > callmanager.MaxPeople {
		return fault.New(fault.NotAcceptable, "demo.callmanager", "", fmt.Sprintf("--users must be 0 to %d", callmanager.MaxPeople))
	}
	cluster, err := demo.Load(c.Dir)
	if err != nil {
		return err
	}
	address := c.Listen
	if address == "" {
		host, port, _ := net.SplitHostPort(cluster.Nodes[0].Addresses.HTTPS)
		n, _ := strconv.Atoi(port)
		address = net.JoinHostPort(host, strconv.Itoa(n+1))
	}
	base := "callmanager"
	if c.Name != "" {
		if base += "-" + c.Name; !state.ManagerName.MatchString(c.Name) {
			return fault.New(fault.NotAcceptable, "demo.callmanager", c.Name, "--name must be lowercase letters, digits and hyphens, such as berlin")
		}
	}
	var nodes []string
	for _, n := range cluster.Nodes {
		nodes = append(nodes, n.Name)
	}
	file, keyFile := filepath.Join(c.Dir, base+".pem"), filepath.Join(c.Dir, base+".key")
	s, err := c.listen(address, file, keyFile, nodes)
	if err != nil {
		return err
	}
	defer s.Close()
	c.describe(a, s, file, fmt.Sprintf("%s --data %s", os.Args[0], cluster.Nodes[0].Data))
	<-a.ctx.Done()
	fmt.Fprintln(a.out, "the CUCM simulator has stopped")
	return nil
}

// listen starts the call manager with the certificate that it had last time: the cluster trusts that one.
func (c *demoCallManagerCmd) listen(address, file, keyFile string, nodes []string) (*callmanager.Server, error) {
	o := callmanager.Options{People: c.Users, Named: unusual, Password: passwordOfTrial, Servers: nodes, Prefix: c.Name}
	cert, err := os.ReadFile(file)
	key, err2 := os.ReadFile(keyFile)
	if err == nil && err2 == nil {
		return callmanager.ListenWith(address, o, cert, key)
	}
	s, err := callmanager.Listen(address, o)
	if err == nil {
		err = certs.WriteFiles(file, keyFile, s.Certificate, s.Key)
	}
	return s, err
}

func (c *demoCallManagerCmd) describe(a *app, s *callmanager.Server, file, muster string) {
	say := func(format string, args ...any) { fmt.Fprintf(a.out, format+"\n", args...) }
	say("A CUCM simulator with %d users listens on %s. Its user muster has the password %s.", c.Users+len(unusual), s.Address, passwordOfTrial)
	say("\nThese commands synchronize its users:")
	if c.Name != "" {
		say("  %s cucm connect %s --servers %s --user muster --certificate=\"$(cat %s)\"", muster, c.Name, s.Address, file)
		say("  echo %s | %s cucm password --callmanager %s", passwordOfTrial, muster, c.Name)
	} else {
		say("  %s settings set cucm.certificate -- \"$(cat %s)\"", muster, file)
		say("  %s settings set cucm.user muster", muster)
		say("  echo %s | %s cucm password", passwordOfTrial, muster)
		say("  %s settings set cucm.servers %s", muster, s.Address)
	}
	say("  %s cucm test      shows each step", muster)
	say("  %s cucm sync            runs a full synchronization and shows its progress", muster)
	say("  %s user passwd user00001@DOMAIN     sets a local password if LDAP is not used", muster)
	order := "curl -k -X POST https://" + s.Address + "/simulation/"
	say("\nSimulate changes in CUCM (%s … apply to users):", "add, remove, disable, enable, phone, nophone, assign")
	say("  %sdisable/user00001", order)
	say("\nIssue an access token for the Jabber login:")
	say("  %stoken/user00001", order)
	say("\nTurn faults on and off:")
	for _, f := range callmanager.Faults {
		say("  %s%s/on%s %s", order, f[0], strings.Repeat(" ", 10-len(f[0])), f[1])
	}
	say("  %srestart     resets the AXL change queue", order)
	say("Ctrl-C stops it.")
}

package state

import (
	"regexp"
	"slices"

	"muster/feature/identity/cucm/state/syncpb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// Limits of further call managers.
const (
	MaxManagers = 30
	maxServers  = 4096     // bytes of their names
	maxPEM      = 64 << 10 // bytes of certificates
)

var managers = fsm.NewTable[string, *syncpb.Manager]("sync.managers", fsm.Impersonal)

// Manager is a call manager beside that of the settings: a central cluster serves the people of several.
type Manager struct {
	Name        string
	Servers     string // separated by commas; "" forgets the call manager
	User        string
	Certificate string // PEM
}

// ManagerName is what a call manager may be called: its name is part of a secret's.
var ManagerName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,31}$`)

func badSource(name string) error {
	return fault.New(fault.BadRequest, "sync.manager", name, "the name of a call manager is 1 to 32 small letters, digits and hyphens, such as berlin")
}

// ManagerEntry adds, changes or forgets a further call manager.
func ManagerEntry(m Manager) *log.Entry {
	return log.New(log.SyncManager, &syncpb.Manager{Name: fsm.Text(m.Name), Servers: fsm.Text(m.Servers), User: fsm.Text(m.User), Certificate: fsm.Text(m.Certificate)})
}

// Managers returns the further call managers in order of name.
func Managers(r fsm.Reader) []Manager { return slices.Clone(keptManagers.Get(r)) }

var keptManagers = fsm.NewMemo(readManagers)

func readManagers(r fsm.Reader) (all []Manager) {
	for name, row := range managers.All(r) {
		all = append(all, Manager{name, row.Servers, row.User, row.Certificate})
	}
	return all
}

func setManager(tx *fsm.Tx, body *syncpb.Manager) error {
	if !ManagerName.MatchString(body.Name) {
		return badSource(body.Name)
	}
	have := Managers(tx)
	exists := managers.Has(tx, body.Name)
	switch {
	case body.Servers == "" && !exists:
		return fault.New(fault.NotFound, "sync.manager", body.Name, "there is no further call manager "+body.Name)
	case body.Servers == "":
		managers.Delete(tx, body.Name)
		about.Delete(tx, statusKey(body.Name))
		about.Delete(tx, confirmedKey(body.Name))
		configs.DeleteAll(tx, body.Name)
		profiles.DeleteAll(tx, body.Name)
		dndSet.DeleteAll(tx, body.Name)
		return nil
	case len(body.Servers)+len(body.User) > maxServers || len(body.Certificate) > maxPEM || !exists && len(have) >= MaxManagers:
		return fault.New(fault.TooLarge, "sync.manager", body.Name, "the texts are too long, or there are more than 30 further call managers")
	}
	name := body.Name
	body.Name = ""
	managers.Put(tx, name, body)
	return nil
}

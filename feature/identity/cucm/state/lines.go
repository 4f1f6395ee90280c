package state

import (
	"iter"
	"strings"

	"muster/feature/identity/cucm/state/syncpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// MaxLines is how many lines and devices of one user are kept.
const MaxLines = 100

var (
	lines = fsm.NewTable[string, *syncpb.Holder]("sync.lines", fsm.ByKey(1, fsm.WithAccount, fsm.Shown))
	reach = fsm.NewTable[reachKey, string]("sync.reach", fsm.Naming(fsm.WithAccount, fsm.Internal)) // tellsPresence or empty
)

type reachKey struct {
	Name string // of a device, or a number
	JID  string
}

// tellsPresence marks a number or device that CUCM associates with the user's presence.
const tellsPresence = "\x01"

// LineTable is what changes when users' lines and devices do.
var LineTable = lines

// Line is a number that a user has on a device.
type Line struct {
	Device      string // its name: SEP001122334455; "" for a number without a device
	Description string // of the device
	Number      string // "" for a device without a line of the user's
	Presence    bool   // the call manager says that it tells of the user's presence
	Source      string // call manager; "": that of the settings
	Primary     bool   // the user's primary extension
	NoCTI       bool   // CUCM does not allow CTI control of the primary extension
	Partition   string // of the number; "" for none

	VoicemailPilot string // of the primary extension
}

// Holder is a user with all lines.
type Holder struct {
	Address string
	Lines   []Line
}

// LinesEntry notes which lines and devices some users have; none: no more.
func LinesEntry(holders []Holder) *log.Entry {
	body := &syncpb.Lines{}
	for _, h := range holders {
		row := &syncpb.Holder{Address: h.Address}
		for _, l := range h.Lines {
			row.Lines = append(row.Lines, &syncpb.Line{Device: fsm.Text(l.Device), Description: fsm.Text(l.Description), Number: fsm.Text(l.Number), Presence: l.Presence, Source: l.Source, Primary: l.Primary, NoCti: l.NoCTI, Partition: fsm.Text(l.Partition),
				VoicemailPilot: fsm.Text(l.VoicemailPilot)})
		}
		body.Holders = append(body.Holders, row)
	}
	return log.New(log.SyncLines, body)
}

// Lines returns a user's lines and devices.
func Lines(r fsm.Reader, address string) []Line { return decodeLines(lines.Value(r, address)) }

func decodeLines(row *syncpb.Holder) (all []Line) {
	for _, l := range row.Lines {
		all = append(all, Line{l.Device, l.Description, l.Number, l.Presence, l.Source, l.Primary, l.NoCti, l.Partition, l.VoicemailPilot})
	}
	return all
}

// EachHolder calls fn with all users who have lines or devices, in order of address.
func EachHolder(r fsm.Reader, fn func(Holder)) {
	for address, row := range lines.All(r) {
		fn(Holder{address, decodeLines(row)})
	}
}

// Reached returns the addresses of those of whom a number or a device tells: whose presence the call manager associates
// with it, or if there is nobody, all who have it. It ignores partitions: match numbers with feature/identity/dialplan.
func Reached(r fsm.Reader, name string) []string {
	var present, others []string
	name = plain(name)
	if name == "" || strings.Contains(name, "\x00") {
		return nil
	}
	for key, mark := range reach.All(r, name) {
		if mark == tellsPresence {
			present = append(present, key.JID)
		} else {
			others = append(others, key.JID)
		}
	}
	if present != nil {
		return present
	}
	return others
}

// WithNumber yields the lines that have a directory number, in any partition, with their user's JID and in its order.
func WithNumber(r fsm.Reader, number string) iter.Seq2[string, Line] {
	return func(yield func(string, Line) bool) {
		for key := range reach.Keys(r, number) {
			for _, l := range Lines(r, key.JID) {
				if plain(l.Number) == number && !yield(key.JID, l) {
					return
				}
			}
		}
	}
}

// plain is how a number or a device is looked up: the call manager writes \+49 for +49, and devices in capitals.
func plain(name string) string { return strings.ToLower(strings.ReplaceAll(name, `\`, "")) }

func setLines(tx *fsm.Tx, body *syncpb.Lines) error {
	if len(body.Holders) > MaxPeople {
		return fault.New(fault.TooLarge, "sync.lines", "", "too many people in one entry")
	}
	for _, h := range body.Holders {
		if len(h.Lines) > MaxLines {
			return fault.New(fault.TooLarge, "sync.lines", h.Address, "too many lines of one user")
		}
		for _, l := range h.Lines {
			if strings.Contains(l.Device+l.Number, "\x00") {
				return fault.New(fault.BadRequest, "sync.lines", h.Address, "malformed name of a line")
			}
		}
	}
	for _, h := range body.Holders {
		if user.Exists(tx, h.Address) { // else deleted meanwhile
			putLines(tx, h.Address, h.Lines)
		}
	}
	return nil
}

// putLines keeps a user's lines, and the index by their names, in step.
func putLines(tx *fsm.Tx, address string, all []*syncpb.Line) {
	for _, l := range lines.Value(tx, address).Lines {
		for _, name := range names(l) {
			reach.Delete(tx, reachKey{name, address})
		}
	}
	lines.PutOrDelete(tx, address, &syncpb.Holder{Lines: all}, len(all) > 0)
	for _, presence := range []bool{false, true} { // what tells of presence wins
		for _, l := range all {
			for _, name := range names(l) {
				switch {
				case l.Presence && presence:
					reach.Put(tx, reachKey{name, address}, tellsPresence)
				case !l.Presence && !presence:
					reach.Put(tx, reachKey{name, address}, "")
				}
			}
		}
	}
}

// names are what a line is looked up by.
func names(l *syncpb.Line) (all []string) {
	for _, name := range []string{plain(l.Device), plain(l.Number)} {
		if name != "" {
			all = append(all, name)
		}
	}
	return all
}

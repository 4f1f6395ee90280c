// Package callmanager simulates the AXL API (SOAP over TLS) of Cisco Unified CM (CUCM), with users, phones, lines, a
// change queue and fault injection, and the part of the User Data Services (UDS) that verifies access tokens.
//
// Callers: `muster demo cucm` and the tests of CUCM synchronization. Invariants: the simulator shares no code
// with the client in edges/axl and enforces the element order and namespaces of Cisco's schema, so it exposes the
// client's mistakes; it is never used in production.
package callmanager

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"
)

// MaxPeople is how many the largest clusters have.
const MaxPeople = 75_000

// Options say what is played. What is left out has a default.
type Options struct {
	People   int      // made up
	Named    []string // user ids of more people, before them
	Prefix   string   // of the user ids that are made up
	User     string   // who may use the interface
	Password string
	Release  string
	Versions []string // of the schema that are offered
	Servers  []string // for IM and presence, to which people can be assigned
}

// Person is somebody of the call manager.
type Person struct {
	uuid, userid, first, last, mail, department, phone string
	active, home, im                                   bool

	phones []*phone // that the person controls and appears on; the first one's number is the primary one
	server string   // to which the person is assigned

	profile string // name of the service profile
	dnd     bool
}

// phone is a telephone with a line.
type phone struct{ id, name, description, numberID, number, partition string }

// newPhone is the n-th phone of somebody.
func newPhone(p *Person, n int) *phone {
	id := uuidOf(fmt.Sprint("phone", n, p.uuid))
	return &phone{id: id, name: "SEP" + strings.ToUpper(strings.ReplaceAll(id, "-", "")[:12]), description: p.first + " " + p.last, numberID: uuidOf("line" + id),
		number: p.phone + strings.Repeat("0", n)}
}

// change is an entry of the queue.
type change struct {
	id     int64
	sort   string // User, Phone, AssignedPresenceUsers
	action string // a, u, r
	uuid   string
	tags   [][2]string
}

// Limits of the queue, and of answers.
const (
	queueSize   = 100_000
	queuePage   = 10_000
	largeAnswer = 8 << 20
	sessionIdle = 30 * time.Minute
)

// Simulation is a call manager. It is safe for concurrent use.
type Simulation struct {
	o Options

	mu       sync.Mutex
	people   []*Person // in order of user id
	byUUID   map[string]*Person
	queue    string
	first    int64 // id of the oldest change that is kept
	changes  []change
	sessions map[string]time.Time
	grants   map[string]grant // by access token
	faults   map[string]bool
	requests map[string]int // by operation, and "login" and "uds"
	config   Config

	dropped string // a column that the database lacks, as SQL queries spell it
}

// New returns a call manager.
func New(o Options) *Simulation {
	if o.User == "" {
		o.User = "muster"
	}
	if o.Release == "" {
		o.Release = "15.0.1.12900-234"
	}
	if o.Versions == nil {
		o.Versions = []string{"15.0", "14.0", "12.5", "12.0"}
	}
	s := &Simulation{o: o, byUUID: map[string]*Person{}, queue: token(4), first: 1, sessions: map[string]time.Time{}, faults: map[string]bool{}, requests: map[string]int{}}
	s.grants = map[string]grant{}
	s.config = defaultConfig()
	for i, id := range o.Named {
		s.insert(named(i, id))
	}
	for i := range o.People {
		s.insert(madeUp(i, s.o.Prefix))
	}
	sort.Slice(s.people, func(i, j int) bool { return s.people[i].userid < s.people[j].userid })
	return s
}

func token(bytes int) string {
	b := make([]byte, bytes)
	_, _ = rand.Read(b) // never fails
	return hex.EncodeToString(b)
}

func newUUID() string { return uuidOf(token(16)) }

// uuidOf is the UUID of a person who is there from the start: the same in every run, as a call manager's outlive its restart.
func uuidOf(userid string) string {
	sum := sha256.Sum256([]byte(userid))
	t := hex.EncodeToString(sum[:16])
	return t[:8] + "-" + t[8:12] + "-" + t[12:16] + "-" + t[16:20] + "-" + t[20:]
}

var (
	firstNames = strings.Fields("Ada Ben Carla Deniz Emil Fatima Greta Hugo Ines Jürgen Katja Liam Mei Noor Omar Paula Quentin Rosa Samir Tove Uma Victor Wanda Xenia Yusuf Zoë")
	lastNames  = strings.Fields("Abbott Berger Castro Dubois Eriksen Fischer García Hansen Ivanova Jones Kowalski Lehmann Moreau Nakamura O'Neil Petrov Quist Rossi Smith Tanaka Ueda Vogel Weber Xu Yıldız Zimmermann")
)

// madeUp is the i-th person who has no name of her own: the same in every run.
func madeUp(i int, prefix string) *Person {
	first, last := firstNames[i%len(firstNames)], lastNames[i/len(firstNames)%len(lastNames)]
	id := prefix + fmt.Sprintf("user%05d", i+1)
	return &Person{uuid: uuidOf(id), userid: id, first: first, last: last, mail: id + "@example.test",
		department: []string{"Sales", "Service", "Research & Development"}[i%3], phone: fmt.Sprint(20000 + i), active: true, home: true, im: true}
}

func named(i int, id string) *Person {
	return &Person{uuid: uuidOf(id), userid: id, first: id, last: lastNames[i%len(lastNames)], department: "Head Office", phone: fmt.Sprint(1000 + i), active: true, home: true, im: true}
}

func (s *Simulation) insert(p *Person) {
	if p.phones == nil && p.phone != "" {
		p.phones = []*phone{newPhone(p, 0)}
	}
	s.people = append(s.people, p)
	s.byUUID[p.uuid] = p
}

// find returns the person with a user id, whose case counts.
func (s *Simulation) find(userid string) (*Person, int) {
	i := slices.IndexFunc(s.people, func(p *Person) bool { return p.userid == userid })
	if i < 0 {
		return nil, i
	}
	return s.people[i], i
}

// note puts a change into the queue.
func (s *Simulation) note(action, uuid string, tags ...[2]string) {
	s.noteOf("User", action, uuid, tags...)
}

func (s *Simulation) noteOf(sort, action, uuid string, tags ...[2]string) {
	s.changes = append(s.changes, change{s.first + int64(len(s.changes)), sort, action, uuid, tags})
	if over := len(s.changes) - queueSize; over > 0 {
		s.changes, s.first = slices.Clone(s.changes[over:]), s.first+int64(over)
	}
}

func (s *Simulation) add(p *Person) {
	s.insert(p)
	sort.Slice(s.people, func(i, j int) bool { return s.people[i].userid < s.people[j].userid })
	s.note("a", p.uuid)
}

func (s *Simulation) remove(i int) {
	p := s.people[i]
	s.people = slices.Delete(s.people, i, i+1)
	delete(s.byUUID, p.uuid)
	s.note("r", p.uuid)
}

// Entry is what a directory says of one of the people: a call manager's people come from there.
type Entry struct{ UserID, First, Last, Mail, Department, Phone string }

// People returns everybody, in order of user id.
func (s *Simulation) People() []Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]Entry, len(s.people))
	for i, p := range s.people {
		out[i] = Entry{p.userid, p.first, p.last, p.mail, p.department, p.phone}
	}
	return out
}

// Requests returns how often an operation was asked for; "login" counts passwords that were sent.
func (s *Simulation) Requests(operation string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests[operation]
}

package site

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"muster/cmd/internal/slapd"
)

const (
	domain   = "corp.test"
	bigRoom  = "big@conference." + domain
	rareWord = "zeppelin" // in one message of each archive

	minScale     = 0.002 // the sample inputs name 100 users and three groups
	contactPairs = 10    // per user, who thus has twice as many contacts
	roomSize     = 15
)

// size is the amount of each kind of data.
type size struct {
	users, groups, rooms  int
	chats, ownMessages    int // of the user heavy
	posts                 int // in bigRoom
	files, audit, records int
	absences              int // and as many users with quiet hours
}

func sizeAt(scale float64) size {
	of := func(full float64) int { return max(2, int(full*scale)) }
	return size{
		users: of(75_000), groups: of(2000), rooms: of(5000),
		chats: of(500), ownMessages: of(20_000),
		posts: of(200_000),
		files: of(10_000), audit: of(100_000), records: of(1_000_000),
		absences: of(500),
	}
}

func userID(i int) string {
	if i == 0 {
		return "heavy"
	}
	return fmt.Sprint("u", i)
}

func userJID(i int) string { return userID(i) + "@" + domain }

var (
	firstNames = strings.Fields("Anna Ben Carla David Elif Farid Greta Hugo Ines Jonas Kira Liam Mei Noah Olga Pavel Rosa Sven Tara Umar Vera Wei Yara Zoe")
	syllables  = strings.Fields("al ber cor dan el fen gar hol is jan kel lor man nor os per ras sen tor ul ven wal")
	words      = strings.Fields("please send the report today meeting lunch budget customer order thanks call me later project review draft plan ticket team")
)

// pick returns n choices from a list. They depend only on the seed, so that every start has the same LDAP directory.
func pick(from []string, n, seed int) []string {
	random := rand.New(rand.NewPCG(1, uint64(seed)))
	picked := make([]string, n)
	for i := range picked {
		picked[i] = from[random.IntN(len(from))]
	}
	return picked
}

// directory has each user in one department's group, and in dept-all.
func (s size) directory() slapd.Directory {
	d := slapd.Directory{Suffix: "dc=corp,dc=test", Teams: map[string][]string{}}
	for i := range s.users {
		id, last := userID(i), strings.Join(pick(syllables, 3, i), "")
		last = strings.ToUpper(last[:1]) + last[1:]
		d.People = append(d.People, slapd.Person{
			UserID:     id,
			Name:       firstNames[i%len(firstNames)] + " " + last,
			Last:       last,
			Mail:       id + "@mail.test",
			Department: fmt.Sprint("Department ", i%s.groups),
		})

		for _, group := range []string{"dept-all", fmt.Sprint("dept-", i%s.groups)} {
			d.Teams[group] = append(d.Teams[group], id)
		}
	}
	return d
}

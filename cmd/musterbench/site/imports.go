package site

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"muster/internal/admin/rosterapi"
)

// measureImports imports as many contacts and rooms again as the site was filled with.
func (n *node) measureImports(ctx context.Context) {
	n.record(ctx, "import of contacts", func() (time.Duration, error) {
		roster, err := rosterapi.OpList.Do(ctx, n.Admin, rosterapi.Query{User: userJID(n.users / 2)})
		if err != nil {
			return 0, err
		}
		return n.cpuOfChange(ctx, func() error { return n.importContacts(ctx, 1+len(roster.Contacts)/2) })
	})

	n.record(ctx, "import of rooms", func() (time.Duration, error) {
		prefix := fmt.Sprint("imported", time.Now().Unix())
		return n.cpuOfChange(ctx, func() error { return n.importRooms(ctx, prefix, n.users/roomSize) })
	})
}

// importContacts pairs each user with those who follow from a distance on.
func (n *node) importContacts(ctx context.Context, distance int) error {
	rows := [][]string{{"user", "contact"}}
	for i := range n.users {
		for k := range contactPairs {
			rows = append(rows, []string{userJID(i), userJID((i + distance + k) % n.users)})
		}
	}
	return n.importCSV(ctx, "roster", rows)
}

func (n *node) importRooms(ctx context.Context, prefix string, count int) error {
	const maxRooms = 100_000
	if err := n.Set(ctx, "rooms.max_persistent", strconv.Itoa(maxRooms)); err != nil {
		return err
	}

	rows := [][]string{{"room", "owner", "members", "description"}}
	for room := range count {
		var users []string
		for k := range roomSize {
			users = append(users, userID((room*roomSize+k)%n.users))
		}
		description := strings.Join(pick(words, 5, room), " ")
		rows = append(rows, []string{fmt.Sprint(prefix, "-", room), users[0], strings.Join(users[1:], ", "), description})
	}
	return n.importCSV(ctx, "room", rows)
}

func (n *node) importCSV(ctx context.Context, group string, rows [][]string) error {
	file, err := os.CreateTemp("", "musterbench-*.csv")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())

	if err := errors.Join(csv.NewWriter(file).WriteAll(rows), file.Close()); err != nil {
		return err
	}
	return n.muster(ctx, group, "import", "-q", file.Name())
}

package cisco

import (
	"bufio"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"muster/internal/jid"
	"muster/internal/migrate"
)

// usersPerRequest keeps a request below 4 MiB even with the longest JIDs.
const usersPerRequest = 1000

// users are the JIDs that occur in the sources. Only the goroutine of Run changes them.
type users struct {
	unchecked map[string]bool
	absent    map[string]bool // of the checked ones
	remote    map[string]bool // of other domains or clusters
}

func (u *users) add(all ...jid.JID) {
	for _, j := range all {
		name := j.Bare().String()
		if _, checked := u.absent[name]; !checked && j.Local != "" {
			u.unchecked[name] = true
		}
	}
}

// absentAmong returns the checked users who have no account.
func (u *users) absentAmong(names ...string) (absent []string) {
	for _, name := range names {
		if name = parseJID(name).String(); u.absent[name] {
			absent = append(absent, name)
		}
	}
	return absent
}

// userRequests divides JIDs into the requests that check them.
func userRequests(jids map[string]bool) iter.Seq2[[]string, map[string]string] {
	return func(yield func([]string, map[string]string) bool) {
		for names := range slices.Chunk(slices.Sorted(maps.Keys(jids)), usersPerRequest) {
			if !yield(names, map[string]string{"users": strings.Join(names, "\n")}) {
				return
			}
		}
	}
}

// checkUsers asks the cluster which of the new JIDs have an account.
func (im *Import) checkUsers(ctx context.Context) error {
	for names, request := range userRequests(im.users.unchecked) {
		out, err := im.call(ctx, operation, request)
		if err != nil {
			return err
		}
		for _, name := range names {
			im.users.absent[name] = false
		}
		for _, f := range out.Findings {
			im.users.absent[f.Item], im.users.remote[f.Item] = f.Result == migrate.Skipped, f.Result == migrate.Ignored
		}
		im.add(out)
	}
	clear(im.users.unchecked)
	return nil
}

// checkFormerUsers refuses a former employee's JID that has an account, which would receive that employee's data.
// Only the administrator knows whether it is the same user.
func (im *Import) checkFormerUsers(ctx context.Context) error {
	const named = 10 // JIDs in the error message
	taken := maps.Clone(im.FormerUsers)
	for _, request := range userRequests(im.FormerUsers) {
		var out response
		if err := im.Call.Retry(ctx, operation+"-check", request, &out); err != nil {
			return err
		}
		for _, f := range out.Findings {
			delete(taken, f.Item)
		}
	}
	if len(taken) == 0 {
		return nil
	}
	return invalid("nothing was imported, because %d of the accepted former employees now have an account, such as %s. If it is the same user, withdraw the acceptance. "+
		"If a new user has the JID, rename that account until the migration is finished, so that it receives no data of the former employee",
		len(taken), strings.Join(slices.Sorted(maps.Keys(taken))[:min(len(taken), named)], ", "))
}

// ReadFormerUsers reads a file with one JID per line, or the accounts rows of a report file.
func ReadFormerUsers(path string) (map[string]bool, error) {
	all := map[string]bool{}
	return all, new(Sources).read(fileAt(path), func(in *bufio.Reader) error {
		head, _ := in.Peek(headBytes) // an error shows below
		if h, err := findHeader(string(head), reportTable); err == nil {
			return h.scan(context.Background(), path, in, 0, func(r *row) error {
				if r.keyword("data") == string(migrate.Accounts) {
					all[parseJID(strings.TrimPrefix(r.word("item"), "'")).String()] = true
				}
				return nil
			})
		}
		lines := bufio.NewScanner(in)
		for n := 1; lines.Scan(); n++ {
			line := strings.Trim(lines.Text(), "\" \t,;")
			if line == "" || line[0] == '#' {
				continue
			}
			who := parseJID(line).Bare()
			if who.Local == "" {
				return invalid("%s, line %d is not a JID: list one JID per line, or name a file written by --report", path, n)
			}
			all[who.String()] = true
		}
		if err := lines.Err(); err != nil {
			return invalid("cannot read %s: %v", path, err)
		}
		return nil
	})
}

package cisco

import (
	"bufio"
	"cmp"
	"context"
	"encoding/csv"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"muster/internal/format/contactcard"
	"muster/internal/format/xmltree"
	"muster/internal/migrate"
)

// The Bulk Administration Tool exports User JID, Contact JID, Group Name, Content Type, Version and Info. Info is a
// vCard that has commas and line breaks but need not be quoted, so the file is not CSV.
var (
	contactStart  = regexp.MustCompile(`(?im)^([^@\n]+@.*)([,;\t|]) *("?) *BEGIN:VCARD`)
	contactEnd    = regexp.MustCompile(`(?i)END:VCARD[\s",;|]*$`)
	splitCard     = regexp.MustCompile(`(?i)BEGIN:VCARD"|^END:VCARD[,;\t|]`)
	contactHeader = regexp.MustCompile(`(?i)^\W*user.?jid\W+contact.?jid`)
)

// maxCard bounds a vCard, which may have a photo, in bytes.
const maxCard = 1 << 20

func isContactExport(head []byte) bool {
	_, err := findHeader(string(head), contactTable)
	return err == nil || contactHeader.Match(head) || contactStart.Match(head)
}

// contactLists has the contacts of each user.
type contactLists map[string][]*xmltree.Element

func (im *Import) importContacts(ctx context.Context) error {
	lists := contactLists{}
	for _, f := range im.Sources.contacts {
		if err := im.Sources.read(f, func(in *bufio.Reader) error { return im.readContacts(f.name, in, lists) }); err != nil {
			return err
		}
	}
	for user := range lists {
		im.users.add(parseJID(user))
	}
	if err := im.checkUsers(ctx); err != nil {
		return err
	}
	return each(ctx, lists, func(ctx context.Context, user string, contacts []*xmltree.Element) error {
		xml := xmltree.New("non-presence-contacts", contacts...).In(migrate.NSAccount).AppendXML(nil)
		var names []string
		for _, c := range contacts {
			names = append(names, cmp.Or(c.Value("display-name"), c.Attr("id")))
		}
		return im.sendUserData(ctx, user, string(xml), names, migrate.NonPresence, migrate.NonPresence)
	})
}

func (im *Import) readContacts(path string, export *bufio.Reader, lists contactLists) error {
	in, err := originalContacts(path, export)
	if err != nil {
		return err
	}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, maxCard)
	var record strings.Builder
	var where string
	for n := 1; lines.Scan() && record.Len() < maxCard; n++ {
		line := lines.Text()
		if record.Len() == 0 {
			where = fmt.Sprintf("%s, line %d", path, n)
		}
		switch starts := contactStart.MatchString(line); {
		case !utf8.ValidString(line):
			return unknownEncoding(where)
		case splitCard.MatchString(line) || record.Len() > 0 && strings.HasPrefix(line, `"`):
			return invalid("%s: the vCard was split into cells, as by a spreadsheet, so no contact was imported: use the original export", where)
		case starts && record.Len() > 0:
			return unterminated(where)
		case starts || record.Len() > 0:
			if record.WriteString(line + "\n"); contactEnd.MatchString(line) {
				im.addContact(where, record.String(), lists)
				record.Reset()
			}
		case strings.Contains(line, "@") || strings.Contains(line, "BEGIN:VCARD"):
			im.skip(migrate.NonPresence, where, "the row has no user JID or no vCard")
		}
	}
	if err := lines.Err(); err != nil {
		return invalid("cannot read %s: %v", path, err)
	} else if record.Len() > 0 {
		return unterminated(where)
	}
	return nil
}

func unterminated(where string) error {
	return invalid("%s: the vCard has no END:VCARD, so no contact was imported: export the file again, or delete this row", where)
}

// addContact merges the rows of a contact that is in several groups.
func (im *Import) addContact(where, record string, lists contactLists) {
	start := contactStart.FindStringSubmatch(record)
	r := csv.NewReader(strings.NewReader(start[1]))
	r.Comma, r.LazyQuotes, r.TrimLeadingSpace = rune(start[2][0]), true, start[2] != "\t"
	cells, _ := r.Read() // too few after an error
	if len(cells) < 5 || parseJID(strings.TrimSpace(cells[0])).Local == "" || strings.TrimSpace(cells[1]) == "" {
		im.skip(migrate.NonPresence, where, "expected the columns User JID, Contact JID, Group Name, Content Type, Version and Info")
		return
	}
	user, id := parseJID(strings.TrimSpace(cells[0])).Bare().String(), strings.TrimSpace(cells[1])
	i := slices.IndexFunc(lists[user], func(c *xmltree.Element) bool { return c.Attr("id") == id })
	if i < 0 {
		card := contactEnd.ReplaceAllString(record[len(start[0]):], "")
		if start[3] != "" {
			card = strings.ReplaceAll(card, `""`, `"`)
		}
		contact, rest := contactcard.Read(card)
		for _, line := range rest {
			if property := contactcard.Property(line); !slices.Contains([]string{"UID", "REV", "PRODID"}, property) {
				im.warn(migrate.NonPresence, user+" ("+id+")", "a contact has no field for the vCard property "+property+", or for a further one")
			}
		}
		if strings.Contains(id, "@") && contact.Child("uri") == nil {
			contact.Add(xmltree.Text("uri", id))
		}
		i, lists[user] = len(lists[user]), append(lists[user], contact.Set("id", id))
	}
	contact, group := lists[user][i], strings.TrimSpace(strings.Join(cells[2:len(cells)-2], start[2]))
	if group != "" && !slices.ContainsFunc(contact.All("group"), func(g *xmltree.Element) bool { return g.Text == group }) {
		contact.Add(xmltree.Text("group", group))
	}
}

package axl

import (
	"context"
	"encoding/xml"
	"slices"
	"strings"

	"muster/internal/format/xmltree"
)

// SearchBases returns the LDAP search bases of the service profiles, by UUID. It uses SQL, because the profile file that
// clients download can be found only with an end user's credentials.
func (c *Client) SearchBases(ctx context.Context) (map[string][]string, error) {
	type row struct {
		Profile string `xml:"profile"`
		Options string `xml:"options"`
	}
	const (
		columns = "s.fkucserviceprofile as profile, s.pkid as id, x.xml as options"
		from    = "ucserviceprofiledetail s, ucserviceprofiledetailxml x where x.fkucserviceprofiledetail = s.pkid"
	)

	all := map[string][]string{}
	err := selectRows(ctx, c, columns, from, func(rows []row) error {
		for _, r := range rows {
			if bases := searchBases(r.Options); len(bases) > 0 {
				all[bare(r.Profile)] = bases
			}
		}
		return nil
	})
	return all, err
}

var searchBaseTags = []string{"searchcontext1", "searchcontext2", "searchcontext3"}

// searchBases reads a UC service's options. Their nesting is not documented, so the elements may be at any depth.
func searchBases(options string) (all []string) {
	d := xmltree.NewDecoder([]byte(options))
	for token, err := d.Token(); err == nil && len(all) < len(searchBaseTags); token, err = d.Token() {
		start, ok := token.(xml.StartElement)
		if !ok || !slices.Contains(searchBaseTags, strings.ToLower(start.Name.Local)) {
			continue
		}

		var base string
		if d.DecodeElement(&base, &start) == nil && strings.TrimSpace(base) != "" {
			all = append(all, strings.TrimSpace(base))
		}
	}
	return all
}

package cisco

import (
	"cmp"
	"strings"
	"time"

	"muster/internal/format/timetext"
	"muster/internal/jid"
)

// Options are an administrator's entries, as the CLI and the console receive them.
type Options struct {
	Conference      []string // [OLD=]NEW
	TimeZone, Since string
	History         string // see Import
}

// NewImport validates the options. The caller adds the sources, the cluster and the mode.
func (o Options) NewImport() (im *Import, err error) {
	if o.History != "" && o.History != HistoryArchives && o.History != HistoryRecord {
		return nil, invalid("--history must be archives or record")
	}

	im = &Import{Conferences: map[string]string{}, History: o.History}
	if im.Zone, err = time.LoadLocation(cmp.Or(o.TimeZone, "UTC")); err != nil {
		return nil, invalid("--time-zone must be an IANA time zone, such as Europe/Berlin")
	}
	if o.Since != "" {
		var ok bool
		if im.Since, ok = timetext.Parse(o.Since, im.Zone, false); !ok {
			return nil, invalid("--since must be a date or a time, such as 2026-03-01 or 2026-03-01T18:00:00Z")
		}
	}
	for _, mapping := range o.Conference {
		domains := []string{""}
		for _, text := range strings.SplitN(mapping, "=", 2) {
			j, err := jid.New("", strings.TrimSpace(text), "")
			if err != nil {
				return nil, invalid("--conference must be a domain, or two domains as OLD=NEW: %s", mapping)
			}
			domains = append(domains, j.Domain)
		}
		im.Conferences[domains[len(domains)-2]] = domains[len(domains)-1]
	}
	return im, nil
}

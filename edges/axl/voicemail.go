package axl

import (
	"context"
	"strings"

	"muster/internal/model/fact"
)

// voicemailPilot returns the pilot number of a primary extension; "" if it has none or CUCM does not provide it.
func (c *Client) voicemailPilot(ctx context.Context, line lineRow) (string, error) {
	if line.DeviceID != "" || c.missing[columnVoicemail] != "" {
		return "", nil
	}

	id := bare(line.Voicemail)
	if pilot, known := c.pilots[id]; known {
		return pilot, nil
	}

	err := c.readPilots(ctx)
	if text, ok := schemaError(err); ok {
		c.missing[columnVoicemail] = "voicemail pilots cannot be read, so Jabber receives none: " + text
	} else if err != nil {
		return "", err
	}

	pilot := c.pilots[id]
	c.pilots[id] = pilot // a profile without a pilot is not queried again
	return pilot, nil
}

func (c *Client) readPilots(ctx context.Context) error {
	type row struct {
		ID      string `xml:"id"`
		Pilot   string `xml:"pilot"`
		Default string `xml:"standard"`
	}
	const (
		columns = "v.pkid as id, m.directorynumber as pilot, v.isdefault as standard"
		from    = "voicemessagingprofile v, voicemessagingpilot m where v.fkvoicemessagingpilot = m.pkid"
	)

	return selectRows(ctx, c, columns, from, func(rows []row) error {
		for _, r := range rows {
			c.pilots[bare(r.ID)] = strings.TrimSpace(r.Pilot)
			if truth(r.Default) == fact.Yes { // it applies to lines without a profile
				c.pilots[""] = strings.TrimSpace(r.Pilot)
			}
		}
		return nil
	})
}

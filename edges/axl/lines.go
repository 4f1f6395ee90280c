package axl

import (
	"cmp"
	"context"
	"strings"

	"muster/internal/format/xmltree"
	"muster/internal/model/cucm"
	"muster/internal/model/fact"
)

// What lines are asked for by: those of some people, or on some devices, or with some numbers. Else it is all of them.
const (
	ByPerson = "person"
	ByDevice = "device"
	ByNumber = "number"
)

// joins read what nobody else tells of many people at once. Columns are in the order of the fields of row.
var joins = []struct {
	columns, from, where string
	by                   map[string]string // column for each thing that lines are asked for by
	presence             bool
	subject              string // for the status
}{
	{"u.fkenduser as person, m.pkid as place, d.pkid as deviceid, d.name as device, d.description as description, n.pkid as numberid, n.dnorpattern as number, n.fkroutepartition as partitionid",
		"devicenumplanmapendusermap u, devicenumplanmap m, device d, numplan n", "u.fkdevicenumplanmap = m.pkid and m.fkdevice = d.pkid and m.fknumplan = n.pkid",
		map[string]string{ByPerson: "u.fkenduser", ByDevice: "d.pkid", ByNumber: "n.pkid"}, true, "line appearances"},
	{"u.fkenduser as person, d.pkid as deviceid, d.name as device, d.description as description",
		"enduserdevicemap u, device d", "u.fkdevice = d.pkid", map[string]string{ByPerson: "u.fkenduser", ByDevice: "d.pkid"}, false, "controlled devices"},
	{"u.fkenduser as person, n.pkid as numberid, n.dnorpattern as number, u.tkdnusage as dnusage, n.allowcticontrolflag as cti, n.fkroutepartition as partitionid, n.fkvoicemessagingprofile as voicemail",
		"endusernumplanmap u, numplan n", "u.fknumplan = n.pkid", map[string]string{ByPerson: "u.fkenduser", ByNumber: "n.pkid"}, false, "primary extensions"},
}

type lineRow struct {
	Person      string `xml:"person"`
	DeviceID    string `xml:"deviceid"`
	Device      string `xml:"device"`
	Description string `xml:"description"`
	NumberID    string `xml:"numberid"`
	Number      string `xml:"number"`
	PartitionID string `xml:"partitionid"`
	Usage       string `xml:"dnusage"` // 1: primary extension
	CTI         string `xml:"cti"`
	Voicemail   string `xml:"voicemail"` // UUID of the voicemail profile; "": the default one
}

// named is how many UUIDs are in one query.
const named = 50

// Lines calls fn with lines and devices of people, page by page: all, or those of the given UUIDs. One may come twice.
// A fault with code NotAcceptable says that this call manager does not answer such queries.
func (c *Client) Lines(ctx context.Context, by string, ids []string, fn func([]cucm.Line) error) error {
	if by == "" {
		clear(c.missing) // CUCM may have been upgraded
		clear(c.partitions)
		clear(c.pilots)
		return c.lines(ctx, "", "", fn)
	}
	for len(ids) > 0 {
		part := ids[:min(named, len(ids))]
		ids = ids[len(part):]
		quoted := make([]string, len(part))
		for i, id := range part {
			quoted[i] = "'" + strings.ReplaceAll(bare(id), "'", "''") + "'"
		}
		if err := c.lines(ctx, by, strings.Join(quoted, ","), fn); err != nil {
			return err
		}
	}
	return nil
}

// lines skips a query that does not fit CUCM's schema, as long as another one yields directory numbers.
func (c *Client) lines(ctx context.Context, by, ids string, fn func([]cucm.Line) error) error {
	var skipped error
	numbers := false
	for _, j := range joins {
		where := j.where
		if by != "" {
			column, ok := j.by[by]
			if !ok {
				continue
			}
			where += " and " + column + " in (" + ids + ")"
		}
		err := selectRows(ctx, c, j.columns, j.from+" where "+where, func(rows []lineRow) error {
			page := make([]cucm.Line, len(rows))
			for i, r := range rows {
				partition, err := c.partition(ctx, r)
				if err != nil {
					return err
				}
				pilot, err := c.voicemailPilot(ctx, r)
				if err != nil {
					return err
				}
				page[i] = cucm.Line{Person: bare(r.Person), DeviceID: bare(r.DeviceID), Device: strings.TrimSpace(r.Device), Description: strings.TrimSpace(r.Description),
					NumberID: bare(r.NumberID), Number: strings.TrimSpace(r.Number), Partition: partition, Presence: j.presence, VoicemailPilot: pilot,
					Primary: strings.TrimSpace(r.Usage) == "1" || r.DeviceID == "" && c.missing[columnUsage] != "", CTI: truth(r.CTI)}
			}
			return fn(page)
		})
		if text, ok := schemaError(err); ok {
			c.missing[j.subject], skipped = j.subject+" cannot be read with SQL: "+text, err
			continue
		}
		if err != nil {
			return err
		}
		numbers = numbers || j.by[ByNumber] != ""
	}
	if !numbers {
		return skipped
	}
	return nil
}

// partition returns the name of a line's partition. If CUCM does not provide it, a UUID keeps different lines apart.
func (c *Client) partition(ctx context.Context, line lineRow) (string, error) {
	const table = "routepartition"
	if c.missing[columnPartition] != "" {
		return bare(line.NumberID), nil
	}
	id := bare(line.PartitionID)
	if id != "" && c.partitions[id] == "" && c.missing[table] == "" {
		type row struct {
			ID   string `xml:"id"`
			Name string `xml:"name"`
		}
		err := selectRows(ctx, c, "p.pkid as id, p.name as name", table+" p", func(rows []row) error {
			for _, r := range rows {
				c.partitions[bare(r.ID)] = strings.TrimSpace(r.Name)
			}
			return nil
		})
		if text, ok := schemaError(err); ok {
			c.missing[table] = "partition names cannot be read, so dial rules with a partition do not apply: " + text
		} else if err != nil {
			return "", err
		}
	}
	c.partitions[id] = cmp.Or(c.partitions[id], id)
	return c.partitions[id], nil
}

// lineTags are what is asked of one person's lines; every version has them, in this order.
const lineTags = "<returnedTags><associatedDevices><device/></associatedDevices><primaryExtension><pattern/><routePartitionName/></primaryExtension><lineAppearanceAssociationForPresences>" +
	"<lineAppearanceAssociationForPresence><laapAssociate/><laapDeviceName/><laapDirectory/><laapPartition/><laapDescription/></lineAppearanceAssociationForPresence></lineAppearanceAssociationForPresences></returnedTags>"

// LinesOf returns one person's lines and devices, by the standard operation; none if there is nobody.
func (c *Client) LinesOf(ctx context.Context, uuid string) ([]cucm.Line, error) {
	var answer struct {
		Devices   []string `xml:"return>user>associatedDevices>device"`
		Extension string   `xml:"return>user>primaryExtension>pattern"`
		Partition string   `xml:"return>user>primaryExtension>routePartitionName"`
		Places    []struct {
			Associate   string `xml:"laapAssociate"`
			Device      string `xml:"laapDeviceName"`
			Number      string `xml:"laapDirectory"`
			Partition   string `xml:"laapPartition"`
			Description string `xml:"laapDescription"`
		} `xml:"return>user>lineAppearanceAssociationForPresences>lineAppearanceAssociationForPresence"`
	}
	err := c.call(ctx, "getUser", "<uuid>{"+xmltree.Escape(strings.ToUpper(uuid))+"}</uuid>"+lineTags, &answer)
	if code, ok := codeOf(err); ok && (code == codeInvalid || code == codeMissing) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var all []cucm.Line
	for _, p := range answer.Places {
		if truth(p.Associate) == fact.Yes {
			all = append(all, cucm.Line{Person: bare(uuid), Device: strings.TrimSpace(p.Device), Description: strings.TrimSpace(p.Description), Number: strings.TrimSpace(p.Number), Partition: strings.TrimSpace(p.Partition), Presence: true})
		}
	}
	for _, d := range answer.Devices {
		if d = strings.TrimSpace(d); d != "" {
			all = append(all, cucm.Line{Person: bare(uuid), Device: d})
		}
	}
	if n := strings.TrimSpace(answer.Extension); n != "" {
		all = append(all, cucm.Line{Person: bare(uuid), Number: n, Partition: strings.TrimSpace(answer.Partition), Primary: true})
	}
	return all, nil
}

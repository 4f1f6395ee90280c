package postgres

import "strings"

// side is the sender's or the recipient's half of a row.
type side struct {
	name  string
	names *strings.Replacer
}

var (
	senderSide    = newSide("sender", "archive_from", "(in_sender_archive OR room IS NULL)") // a room's archive keeps the author's JID of the time
	recipientSide = newSide("recipient", "archive_to", "true")
	sides         = [2]side{senderSide, recipientSide}
)

func newSide(name, renamed, follows string) side {
	jid := "coalesce(" + renamed + ", " + name + ")"
	return side{name, strings.NewReplacer("{side}", name, "{archived}", "in_"+name+"_archive", "{renamed}", renamed, "{jid}", jid, "{follows}", follows,
		"{named}", "("+renamed+" = $1 OR "+renamed+" IS NULL AND "+name+" = $1)",
		"{owner}", "coalesce("+name+"_owner, (SELECT id FROM muster.owners o WHERE o.jid = "+jid+" AND o.since <= sent_at AND o.ended_at IS NULL ORDER BY o.since DESC LIMIT 1))")}
}

// sql fills in a statement on muster.messages:
//
//	{side}      sender or recipient
//	{archived}  the column that says whether the row is in this side's archive
//	{renamed}   the column with the JID in MAM, if that is not the JID of the time
//	{jid}       the JID in MAM
//	{named}     that JID is $1; this uses the indexes
//	{follows}   that JID follows renames
//	{owner}     the owner's ID, also of a row that carries none
func (s side) sql(text string) string { return s.names.Replace(text) }

package demo

// line is a message of the history that the visitor finds.
type line struct {
	from    string // localpart of a colleague
	to      string // localpart of a user or a room
	text    string // "@" and the visitor's name mention her
	file    string // if set, the line shares a file with this name and the content text
	replyTo int    // if positive, the line is a reply (XEP-0461) to the one so many lines earlier
	asks    bool   // for acknowledgement
}

// history is the working day so far, in order. It names no time of day as the present, since the demo starts at any.
// A line's position is its message ID.
var history = []line{
	{from: "hugo", to: newsRoom, text: "The VPN moves to new servers on Saturday. Please install the update before then.", asks: true},

	{from: "jonas", to: "canteen", text: "Today's menu: lasagne or chickpea curry."},
	{from: "keiko", to: "canteen", text: "Of course it's curry on the day I work from home."},
	{from: "liam", to: "canteen", text: "I'll have a second plate in your honor 🍛"},
	{from: "ines", to: "canteen", text: "I left a lemon cake in the kitchen on the second floor. Help yourselves!"},
	{from: "noah", to: "canteen", text: "Half of it is gone already. I regret nothing."},

	{from: "liam", to: "helpdesk", text: "Ticket 2318: the VPN on the new laptops rejects every login code. Has anyone seen that?"},
	{from: "pedro", to: "helpdesk", text: "I have two more like it, both from the Lisbon office."},
	{from: "hugo", to: "helpdesk", text: "Check their clocks. That batch shipped with time sync turned off.", replyTo: 2},
	{from: "liam", to: "helpdesk", text: "Four minutes fast. It works now, thank you!"},
	{from: "maya", to: "helpdesk", text: "I'll push the setting to the other laptops when I'm done with rack 4."},
	{from: "grace", to: "helpdesk", text: "And it's in the knowledge base, for the next one who asks."},

	{from: "daniel", to: "bob", text: "Could you review the import fix? It's only forty lines."},
	{from: "bob", to: "daniel", text: "Sure, it's next on my list."},

	{from: "hugo", to: "alice", text: "The staging servers are patched and back up, so you can use them for your customer demo again."},
	{from: "olga", to: "alice", text: "I'm going into the roadmap meeting. Write to me if you want anything raised there."},
	{from: "carol", to: "alice", text: "Harbor Logistics is asking when they'll get the faster import."},
	{from: "carol", to: "alice", text: "I have them on the phone now. Can I tell them Thursday?"},

	{from: "bob", to: "release", text: "Two things still block 4.2: the slow CSV import and the German translation."},
	{from: "daniel", to: "release", text: "The import is fixed. 50,000 rows now take 9 seconds instead of 4 minutes."},
	{from: "keiko", to: "release", text: "The translation just came back. I've merged it, and the build is green ✅", replyTo: 2},
	{from: "emma", to: "release", text: "Then here are the release notes. Corrections are welcome."},
	{from: "emma", to: "release", text: releaseNotes, file: "Release notes 4.2.txt"},
	{from: "farid", to: "release", text: "They read well. I've also tested the upgrade from 4.1, with no surprises."},
	{from: "bob", to: "release", text: "@Alice Moreau that leaves only your go-ahead. Shall we ship on Thursday?"},

	{from: "emma", to: "alice", text: "Hi Alice! I've posted the release notes in the Release 4.2 room."},
	{from: "emma", to: "alice", text: "Should the announcement lead with the faster import or with the German version?"},
}

const releaseNotes = `Release notes 4.2 (draft)

New
- The application is available in German.
- Reports can be scheduled weekly.

Improved
- A CSV import of 50,000 rows takes 9 seconds instead of 4 minutes.

Fixed
- Invoices with more than one page show the total on the last page only.

Upgrade
- Install 4.2 over 4.1. Your data and settings stay as they are.
`

package roomsapi

// Options is the table of room options. A row gives an option its field in the owner's form (XEP-0045), in room.show
// and room.configure, and on the console's page. Besides the tags of operation.Field, it has:
//
//	form:"…"      the name of its field in the owner's form
//	stored:"…"    its field in roomspb.Config; with ! before it, that holds the opposite
//
// An enum is stored as the position of its value, so new values go at the end.
type Options[Switch, Number any] struct {
	Name string `json:"name" label:"Name" audited:"" help:"Display name of the room." form:"muc#roomconfig_roomname" stored:"name"`

	Description string `json:"description" label:"Description" multiline:"" audited:"" help:"Description of the room." form:"muc#roomconfig_roomdesc" stored:"description"`

	Persistent Switch `json:"persistent" label:"Persistent room" help:"Keep the room when its last occupant leaves." form:"muc#roomconfig_persistentroom" stored:"persistent"`

	Public Switch `json:"public" label:"Listed in the room directory" help:"List the room in the room directory." form:"muc#roomconfig_publicroom" stored:"!hidden"`

	MembersOnly Switch `json:"members_only" label:"Members only" help:"Allow only members to join." form:"muc#roomconfig_membersonly" stored:"members_only"`

	Moderated Switch `json:"moderated" label:"Moderated room" help:"Require a moderator to grant voice to non-members." form:"muc#roomconfig_moderatedroom" stored:"moderated"`

	Announcements Switch `json:"announcements" label:"Room for announcements" help:"Let only owners, admins and named posters post, and alert everybody to each post." form:"{urn:muster:rooms}announcements" stored:"announcements"`

	Anonymous Switch `json:"anonymous" label:"Real JIDs visible to moderators only" help:"Show occupants' real JIDs to moderators only." form:"muc#roomconfig_whois" stored:"anonymous"`

	Archive Switch `json:"archive" label:"Occupants can read the message archive" help:"Let occupants read the room's message archive (MAM)." form:"muc#roomconfig_enablelogging" stored:"!unlogged"`

	OpenSubject Switch `json:"open_subject" label:"Participants can change the subject" help:"Let participants change the subject." form:"muc#roomconfig_changesubject" stored:"open_subject"`

	OpenInvites Switch `json:"open_invites" label:"Members can invite users" help:"Let members invite other users." form:"muc#roomconfig_allowinvites" stored:"open_invites"`

	PrivateMessages string `json:"private_messages" label:"Who can send private messages" enum:"anyone,participants,moderators,none" help:"Who may send private messages in the room." form:"muc#roomconfig_allowpm" stored:"private_messages"`

	MentionAll string `json:"mention_all" label:"Who can use @all and @here" enum:"moderators,participants,none" help:"Who may notify everybody in the room with @all and @here." form:"mentions#channel" stored:"mention_all"`

	PinMessages string `json:"pin_messages" label:"Who can pin messages" enum:"moderators,participants,none" help:"Who may pin and unpin messages in the room." form:"{urn:muster:rooms}pin" stored:"pin"`

	MaxOccupants Number `json:"max_occupants" label:"Maximum occupants" help:"Maximum number of occupants. 0: the cluster's limit." form:"muc#roomconfig_maxusers" stored:"max_occupants"`
}

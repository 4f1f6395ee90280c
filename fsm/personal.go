package fsm

// Personal declares whose personal data a table holds, what ends it, and how a request for access answers for it.
// The tests of erasure and `muster user export` derive their lists of tables from it.
type Personal struct {
	Ends   End // "": the table holds no personal data
	Access Access

	// A row belongs to the user whose JID is one part of its key (from 1), or else one field of its value. With neither,
	// a row can concern any number of users.
	KeyPart int
	Field   string
}

// Impersonal declares a table that names no user and stores no user's text.
var Impersonal Personal

// ByKey declares a table whose rows belong to the user in one part of their key, counted from 1.
func ByKey(part int, ends End, access Access) Personal {
	return Personal{Ends: ends, Access: access, KeyPart: part}
}

// ByField declares a log whose rows belong to the user who had the JID in one field, at the time in the field "time".
func ByField(name string, ends End, access Access) Personal {
	return Personal{Ends: ends, Access: access, Field: name}
}

// Naming declares a table whose rows concern several users, or refer to a user by a number or a hash.
func Naming(ends End, access Access) Personal { return Personal{Ends: ends, Access: access} }

// End is the event that removes a user's data from a table. Exports show its text.
type End string

// The ends. After the erasure of an account, only tables with the last five may still have its JID.
const (
	WithAccount  End = "with the account"
	WithPurge    End = "with the last message that has the file, or with a purge of the account"
	WithMessage  End = "with the message"
	WithRecord   End = "by the retention rules and legal holds of the compliance record"
	WithPeer     End = "with the account on the peer cluster"
	AfterPeriod  End = "after its own retention period"
	NeverDeleted End = "never; it has no text, only JIDs or identifiers"
)

// Access says how the answer to a user's request for access treats a table.
type Access struct {
	Shown    bool
	Withheld string // the reason, which the answer gives whether or not the user has rows
}

// The kinds of access.
var (
	Shown        = Access{Shown: true} // the user's rows, which must be text or protobuf messages, go into the answer
	Exported     = Access{}            // the feature's userdata.Kind writes it
	Internal     = Access{Withheld: "an index, or bookkeeping without content"}
	Credential   = Access{Withheld: "credentials and login sessions"}
	Confidential = Access{Withheld: "it concerns other users or investigations; a compliance officer must review it"}
)

// Personal returns the table's declaration.
func (t *Table[K, V]) Personal() Personal { return t.s.personal }

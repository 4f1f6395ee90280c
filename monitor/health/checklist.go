package health

// ItemState is the state of an item of the installation checklist.
type ItemState string

// The states of an item.
const (
	ItemDone      ItemState = "done"
	ItemOpen      ItemState = "open"
	ItemDismissed ItemState = "dismissed"
	ItemUnknown   ItemState = "unknown" // it could not be checked
)

// Item is a step of the installation checklist. Unlike a Result, it never affects a report's status.
type Item struct {
	Name    string    `json:"name"`
	State   ItemState `json:"state"`
	Title   string    `json:"title"`
	Problem string    `json:"problem,omitempty"` // what is missing, and the remedy
	Page    string    `json:"page"`              // relative to /console/
}

// Pending reports whether the item is neither done nor dismissed.
func (i Item) Pending() bool { return i.State != ItemDone && i.State != ItemDismissed }

// Open reports whether the item is known to be unfinished. One that a node failure makes unknown is not.
func (i Item) Open() bool { return i.State == ItemOpen }

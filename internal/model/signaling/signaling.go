// Package signaling has the actions and media types of Jingle calls, which the stanza reader and the stored calls share.
package signaling

import "strings"

// Action is the type of an event. The values are stored.
type Action uint32

// The actions. The last three are the server's own.
const (
	Propose  Action = iota + 1
	Proceed         // a device takes the proposal
	Reject          // a device declines the proposal
	Initiate        // session-initiate
	Accept          // session-accept
	Update          // new media, or a party's new session
	End             // retract, finish or session-terminate
	Abort           // the server ends the call
	Dequeue         // the ended call is recorded
	Delete          // no more events are expected
)

// Offers reports whether the action starts a call.
func (a Action) Offers() bool { return a == Propose || a == Initiate }

// Media is a set of media types. The values are stored.
type Media uint32

// The media types.
const (
	Audio Media = 1 << iota
	Video
	Screen
)

// String lists the media types, separated by commas.
func (m Media) String() string {
	var names []string
	for i, name := range []string{"audio", "video", "screen"} {
		if m&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

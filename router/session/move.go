package session

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"
)

// MoveAttr is the attribute of a resumption's attach request that holds a Move.
const MoveAttr = "move"

// Move tells the home node what a resuming node has received from the session's previous one.
type Move struct {
	Basis *uint64 `json:"basis,omitempty"` // the claim that the node has looked up

	HasQueue bool          `json:"queue,omitempty"` // the next four fields are those of the Transfer
	Pause    uint64        `json:"pause,omitempty"`
	Final    bool          `json:"final,omitempty"`
	Offered  uint64        `json:"offered,omitempty"`
	Age      time.Duration `json:"age,omitempty"`

	// Obstacle says why the session cannot continue if any stanza was lost; "" if it can be reconciled.
	Obstacle string `json:"obstacle,omitempty"`
}

// The values of Move.Obstacle.
const (
	obstacleUnknownView = "no node knows which contacts the client shows"
	obstacleRemoteRoom  = "stanzas from a MUC room of another server or cluster may have been lost"
	obstacleRevoked     = "the user's access was revoked after the session began"
)

func (m Move) attr() string {
	b, _ := json.Marshal(m) // numbers and text
	return string(b)
}

// ParseMove decodes a MoveAttr value. Without one, it returns the zero Move.
func ParseMove(attr string) (m Move) {
	if attr == "" || json.Unmarshal([]byte(attr), &m) != nil {
		return Move{}
	}
	return m
}

// QueueAttr is set on a session that has moved without losing a stanza. It holds the claim under which its outbound queue
// began and the claim that it moved to, so a later claim voids it.
const QueueAttr = "queue"

// FormatQueueAttr returns the value of QueueAttr.
func FormatQueueAttr(began, claims uint64) string {
	return strconv.FormatUint(began, 10) + " " + strconv.FormatUint(claims, 10)
}

// QueueClaim returns the claim under which a session's outbound queue began, given its QueueAttr and its present claim.
func QueueClaim(attr string, claims uint64) uint64 {
	first, last, _ := strings.Cut(attr, " ")
	began, err := strconv.ParseUint(first, 10, 64)
	if err != nil || last != strconv.FormatUint(claims, 10) {
		return claims
	}
	return began
}

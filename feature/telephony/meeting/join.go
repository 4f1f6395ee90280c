package meeting

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"time"

	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/router"
)

// A posted link has no token. It has a seal instead, a MAC that binds the whole URL to one conversation, so that no user
// can obtain a token for another conversation's meeting, or have one sent to another host.

const (
	sealParameter = "muster-meeting" // the web chat recognizes links by it
	sealBytes     = 12
	roomTimeout   = 10 * time.Second
)

var (
	tokenService = config.Enum("calls.meeting_token", noToken, []string{noToken, galene, jitsi}, config.Cluster,
		"Type of meeting service for which a user who opens a meeting link gets a signed token (JWT): galene or jitsi. Requires the secret meeting. none: the service controls who joins.")
	tokenLifetime = config.Duration("calls.meeting_token_lifetime", 10*time.Minute, time.Minute, 24*time.Hour, config.Cluster,
		"Lifetime of a meeting token. Jitsi Meet checks the token at each reconnection, so it should outlast a meeting there. A user who has lost access can rejoin that meeting for this long.")
	sealInQuery = regexp.MustCompile(`(?:^|&)` + sealParameter + `=([0-9a-f]+)$`)
)

// Rooms decides access to this cluster's MUC rooms.
type Rooms interface {
	// Admits reports whether a user could join a room with a password, and may read it without joining.
	Admits(ctx context.Context, room, who jid.JID, password string) (join, read bool, err error)
}

// IssuesTokens reports whether the meeting service requires tokens.
func (f *Feature) IssuesTokens() bool {
	return f.Configured() && f.r.Live().String(tokenService) != noToken
}

// TokenCommands returns the operations that every user may run from a client while IssuesTokens is true.
func (f *Feature) TokenCommands() []operation.Operation {
	return []operation.Operation{
		operation.New("meeting.start-in", operation.Anyone, "Create a link for a new meeting of a room or a chat.", f.startIn),
		operation.New("meeting.join", operation.Anyone, "Get my personal URL for a meeting link.", f.join),
	}
}

type startRequest struct {
	Conversation string `json:"conversation" label:"Conversation JID" required:"" help:"JID of the room, or of the other user of the chat."`
}

func (f *Feature) startIn(ctx context.Context, in *startRequest) (*Link, error) {
	u, link, err := f.newLink(ctx)
	if err != nil {
		return nil, err
	}
	conversation, err := jid.Parse(in.Conversation)
	if err != nil || !conversation.IsBare() || f.r.IsPeerService(conversation) {
		return nil, fault.New(fault.BadRequest, "meeting.start-in", "", "meetings can be started only in rooms of this cluster and in one-to-one chats outside rooms")
	}
	if err := f.admit(ctx, u, conversation); err != nil {
		return nil, err
	}
	return f.sealed(link, u, conversation)
}

// sealed returns the link to post. It fails if nobody could get a token for it.
func (f *Feature) sealed(link string, u, conversation jid.JID) (*Link, error) {
	if !f.IssuesTokens() {
		return &Link{link}, nil
	}
	if _, _, err := f.key(); err != nil {
		return nil, err
	}
	meeting, err := url.Parse(link)
	if err != nil {
		return nil, err
	}
	return &Link{withParameter(*meeting, sealParameter, f.seal(meeting, u, conversation))}, nil
}

// seal is the same for all users of a room, and for both users of a chat. A re-created user has another one.
func (f *Feature) seal(meeting *url.URL, u, conversation jid.JID) string {
	scope := []string{conversation.String()}
	if !f.isRoom(conversation) {
		scope = []string{f.identity(u), f.identity(conversation)}
		slices.Sort(scope)
	}
	mac := hmac.New(sha256.New, f.sealKey)
	fmt.Fprintf(mac, "%q %q %q %q %q", meeting.Scheme, meeting.Host, meeting.EscapedPath(), meeting.RawQuery, scope)
	return hex.EncodeToString(mac.Sum(nil)[:sealBytes])
}

func (f *Feature) identity(u jid.JID) string {
	account, _ := user.Get(f.r.State(), u.String()) // zero for a remote user
	return fmt.Sprint(u, " ", account.Created)
}

func (f *Feature) isRoom(j jid.JID) bool { return f.r.Resolve(j).Class == router.ServiceJID }

// admit checks that a user may take part in a conversation now.
func (f *Feature) admit(ctx context.Context, u, conversation jid.JID) error {
	if !f.isRoom(conversation) {
		if !f.r.May(u, router.Route, conversation) {
			return fault.New(fault.Forbidden, "meeting.join", "", router.WallText)
		}
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, roomTimeout)
	defer cancel()
	join, _, err := f.rooms.Admits(ctx, conversation, u, "") // an occupant needs no password
	if err == nil && !join {
		err = fault.New(fault.Forbidden, "meeting.join", "", "this meeting is for users who may be in its room; join the room first")
	}
	return err
}

type joinRequest struct {
	URL          string `json:"url" label:"URL" required:"" help:"Meeting link."`
	Conversation string `json:"conversation" label:"Conversation JID" help:"JID of the room, or of the other user of the chat, in which the meeting was started."`
}

// join returns a link of any other conversation or cluster unchanged, since its service may admit guests.
func (f *Feature) join(ctx context.Context, in *joinRequest) (*Link, error) {
	u, account, err := f.caller(ctx)
	if err != nil {
		return nil, err
	}
	meeting, err := url.Parse(in.URL)
	if err != nil || meeting.Scheme != "https" && meeting.Scheme != "http" {
		return nil, fault.New(fault.BadRequest, "meeting.join", "", "the meeting link is not an HTTP or HTTPS URL")
	}
	found := sealInQuery.FindStringSubmatch(meeting.RawQuery)
	if found == nil || !f.IssuesTokens() {
		return &Link{in.URL}, nil
	}
	meeting.RawQuery = meeting.RawQuery[:len(meeting.RawQuery)-len(found[0])]
	named, _ := jid.Parse(in.Conversation) // the zero JID matches no seal
	for _, conversation := range []jid.JID{named, u} {
		if !hmac.Equal([]byte(found[1]), []byte(f.seal(meeting, u, conversation))) {
			continue
		}
		if err := f.admit(ctx, u, conversation); err != nil {
			return nil, err
		}
		service, key, err := f.key()
		if err != nil {
			return nil, err
		}

		now := time.Now()
		expires := now.Add(f.r.Live().Duration(tokenLifetime))
		personal, err := withToken(service, key, *meeting, u, account.DisplayName, now, expires)
		return &Link{personal}, err
	}
	return &Link{in.URL}, nil
}

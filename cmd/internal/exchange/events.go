package exchange

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/internal/format/xmltree"
)

// A subscription tells of one mailbox, in whose owner's name it is made. Events wait for a connection.

const mostSubscriptions = 200 // on one connection

type subscription struct {
	mailbox string
	events  int           // that were not told yet
	stream  *http.Request // the latest GetStreamingEvents for it, which alone receives its events
}

// happened notes a change of a calendar. It is called with mu held.
func (s *Simulation) happened(mailbox string) {
	for _, sub := range s.subscriptions {
		if sub.mailbox == mailbox {
			sub.events++
		}
	}
	s.wakeStreams()
}

// wakeStreams is called with mu held.
func (s *Simulation) wakeStreams() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// subscribe answers Subscribe, for what is told on a connection.
func (s *Simulation) subscribe(envelope, q *element) (string, *soapFault) {
	how := q.child("StreamingSubscriptionRequest")
	wrong := q.follows("m:StreamingSubscriptionRequest")
	if wrong == "" {
		wrong = how.follows("t:FolderIds?", "t:EventTypes")
	}
	if wrong != "" {
		return "", invalid(wrong)
	}
	for _, e := range how.child("EventTypes").children {
		if e.name != "EventType" || !slices.Contains([]string{"CopiedEvent", "CreatedEvent", "DeletedEvent", "ModifiedEvent", "MovedEvent", "NewMailEvent", "FreeBusyChangedEvent"}, e.text) {
			return "", invalid("there is no event " + e.text)
		}
	}
	who := envelope.child("Header").child("ExchangeImpersonation").child("ConnectingSID")
	mailbox := strings.ToLower(who.child("PrimarySmtpAddress").text + who.child("SmtpAddress").text)
	refuse := func(code, text string) (string, *soapFault) {
		return fmt.Sprintf(`<m:SubscribeResponse xmlns:m="%s"><m:ResponseMessages><m:SubscribeResponseMessage ResponseClass="Error"><m:MessageText>%s</m:MessageText><m:ResponseCode>%s</m:ResponseCode></m:SubscribeResponseMessage></m:ResponseMessages></m:SubscribeResponse>`,
			messagesSpace, xmltree.Escape(text), code), nil
	}
	folders := how.child("FolderIds").children
	s.mu.Lock()
	defer s.mu.Unlock()
	_, there := s.calendars[mailbox]
	switch {
	case mailbox != "" && s.faults["alone"]:
		return "", &soapFault{code: "ErrorImpersonateUserDenied", text: "The account does not have permission to impersonate the requested user."}
	case !there:
		return refuse("ErrorNonExistentMailbox", "The SMTP address has no mailbox associated with it.")
	case len(folders) != 1 || folders[0].name != "DistinguishedFolderId" || folders[0].id != "calendar":
		return refuse("ErrorFolderNotFound", "The specified folder could not be found in the store.")
	}
	id := rand.Text()
	s.subscriptions[id] = &subscription{mailbox: mailbox}
	return fmt.Sprintf(`<m:SubscribeResponse xmlns:m="%s"><m:ResponseMessages><m:SubscribeResponseMessage ResponseClass="Success"><m:ResponseCode>NoError</m:ResponseCode><m:SubscriptionId>%s</m:SubscriptionId></m:SubscribeResponseMessage></m:ResponseMessages></m:SubscribeResponse>`,
		messagesSpace, id), nil
}

// stream answers GetStreamingEvents: one answer that holds a document for each thing to tell, until the time is over.
func (s *Simulation) stream(w http.ResponseWriter, r *http.Request, q *element) *soapFault {
	if wrong := q.follows("m:SubscriptionIds", "m:ConnectionTimeout"); wrong != "" {
		return invalid(wrong)
	}
	minutes, err := strconv.Atoi(q.child("ConnectionTimeout").text)
	ids := q.child("SubscriptionIds").children
	switch {
	case err != nil || minutes < 1 || minutes > 30:
		return invalid("the ConnectionTimeout is not from 1 to 30.")
	case len(ids) == 0 || len(ids) > mostSubscriptions:
		return invalid("there are too many subscriptions, or none.")
	}
	say := func(class, code, content string) {
		write(w, http.StatusOK, fmt.Sprintf(`<m:GetStreamingEventsResponse xmlns:m="%s" xmlns:t="%s"><m:ResponseMessages><m:GetStreamingEventsResponseMessage ResponseClass="%s"><m:ResponseCode>%s</m:ResponseCode>%s</m:GetStreamingEventsResponseMessage></m:ResponseMessages></m:GetStreamingEventsResponse>`,
			messagesSpace, typesSpace, class, code, content))
		_ = http.NewResponseController(w).Flush() // it has gone: the next look at r tells
	}
	over := time.NewTimer(time.Duration(minutes) * time.Minute)
	defer over.Stop()

	s.attach(r, ids)
	for begun := false; ; begun = true {
		lost, news, next := s.take(r, ids)
		switch {
		case lost != nil:
			say("Error", lost.code, `<m:ErrorSubscriptionIds><m:SubscriptionId>`+xmltree.Escape(lost.id)+`</m:SubscriptionId></m:ErrorSubscriptionIds>`)
			return nil
		case !begun:
			say("Success", "NoError", `<m:ConnectionStatus>OK</m:ConnectionStatus>`)
		}
		if news != "" {
			say("Success", "NoError", `<m:Notifications>`+news+`</m:Notifications>`)
		}
		select {
		case <-next:
		case <-r.Context().Done():
			return nil
		case <-over.C:
			say("Success", "NoError", `<m:ConnectionStatus>Closed</m:ConnectionStatus>`)
			return nil
		}
	}
}

// attach moves subscriptions to a stream. As in Exchange, that ends the stream which had them.
func (s *Simulation) attach(stream *http.Request, ids []*element) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, id := range ids {
		if sub := s.subscriptions[id.text]; sub != nil {
			sub.stream = stream
		}
	}
	s.wakeStreams()
}

// lostSubscription is the reason why a stream ends.
type lostSubscription struct{ id, code string }

// take returns a stream's pending notifications, and a channel that is closed when there may be more.
func (s *Simulation) take(stream *http.Request, ids []*element) (lost *lostSubscription, news string, next <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, id := range ids {
		switch sub := s.subscriptions[id.text]; {
		case sub == nil:
			return &lostSubscription{id.text, "ErrorSubscriptionNotFound"}, "", nil
		case sub.stream != stream:
			return &lostSubscription{id.text, "ErrorNewEventStreamConnectionOpened"}, "", nil
		}
	}

	for _, id := range ids {
		if sub := s.subscriptions[id.text]; sub.events > 0 {
			sub.events = 0
			news += fmt.Sprintf(`<m:Notification><t:SubscriptionId>%s</t:SubscriptionId><t:FreeBusyChangedEvent><t:TimeStamp>%s</t:TimeStamp><t:FolderId Id="AAA=" ChangeKey="AQ=="/><t:ParentFolderId Id="AAB=" ChangeKey="AQ=="/></t:FreeBusyChangedEvent></m:Notification>`,
				xmltree.Escape(id.text), time.Now().UTC().Format(time.RFC3339))
		}
	}
	return nil, news, s.changed
}

// Forget has the server lose all subscriptions, as one that starts anew.
func (s *Simulation) Forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.subscriptions)
	s.wakeStreams()
}

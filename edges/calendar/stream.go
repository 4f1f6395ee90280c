package calendar

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/format/xmltree"
)

// Exchange can tell of itself whose calendar has changed. There is a subscription for each mailbox, made in its owner's
// name, and one connection on which the server writes the events of many. They say that something has changed, not what.

const (
	streamBatch   = 200 // subscriptions on one connection; the server takes no more
	streamMinutes = 30  // after which the server ends a connection; the longest time that it takes
	affinity      = "X-BackEndOverrideCookie"
)

// subscription is one of the server's. It outlives its connection for a while.
type subscription struct {
	id     string
	server *exchangeServer
	cookie string // names the machine behind the server that has it
}

func (*exchange) told() int { return streamBatch }

func (e *exchange) tell(ctx context.Context, mailboxes []string, changed func([]string)) (string, error) {
	s := e.servers[e.good.Load()]
	return nameOf(s.at), e.stream(ctx, s, mailboxes, changed)
}

func (e *exchange) stream(ctx context.Context, s *exchangeServer, mailboxes []string, changed func([]string)) error {
	owners, first, err := e.subscribeAll(ctx, s, mailboxes)
	if err != nil {
		return err
	}
	var all []string
	var ids strings.Builder
	for _, m := range mailboxes {
		if id := owners[m]; id != "" {
			all = append(all, m)
			ids.WriteString("<t:SubscriptionId>" + xmltree.Escape(id) + "</t:SubscriptionId>")
		}
	}
	ctx, cancel := context.WithTimeout(ctx, (streamMinutes+1)*time.Minute)
	defer cancel()
	unanswered := time.AfterFunc(answerTime, cancel)
	res, err := e.send(ctx, s, first, e.subscribed(first).cookie, fmt.Sprintf(`<m:GetStreamingEvents><m:SubscriptionIds>%s</m:SubscriptionIds><m:ConnectionTimeout>%d</m:ConnectionTimeout></m:GetStreamingEvents>`, ids.String(), streamMinutes))
	unanswered.Stop()
	if err != nil {
		return err
	}
	defer res.Body.Close()
	changed(all) // what happened before nobody has told
	names := map[string]string{}
	for m, id := range owners { // order: turned round
		names[id] = m
	}
	err = readEvents(io.LimitReader(res.Body, maxAnswer), func(id string) { changed([]string{names[id]}) })
	if _, ok := errors.AsType[*refusal](err); ok { // some subscriptions are over, or moved with their mailbox
		e.forget(all)
	}
	return e.explain(s, err)
}

// subscribeAll has subscriptions for as many of the mailboxes as the server allows, and returns their ids. first has the first one.
func (e *exchange) subscribeAll(ctx context.Context, s *exchangeServer, mailboxes []string) (owners map[string]string, first string, err error) {
	owners = map[string]string{}
	cookie := ""
	for _, m := range mailboxes {
		have := e.subscribed(m)
		if have.server != s || first != "" && have.cookie != cookie {
			have, err = e.subscribe(ctx, s, m, first, cookie)
			switch {
			case fault.Is(err, fault.Forbidden), fault.Is(err, fault.NotFound), fault.Is(err, fault.NotAcceptable): // it may be about this one alone
				continue
			case err != nil:
				return nil, "", err
			}
			e.mu.Lock()
			e.subscriptions[m] = have
			e.mu.Unlock()
		}
		if owners[m] = have.id; first == "" {
			first, cookie = m, have.cookie
		}
	}
	if first == "" {
		return nil, "", err
	}
	return owners, first, nil
}

func (e *exchange) subscribed(mailbox string) subscription {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.subscriptions[mailbox]
}

func (e *exchange) forget(mailboxes []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, m := range mailboxes {
		delete(e.subscriptions, m)
	}
}

// subscribe makes a subscription for a mailbox, at the machine that has the others of the connection.
func (e *exchange) subscribe(ctx context.Context, s *exchangeServer, mailbox, first, cookie string) (out subscription, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	res, err := e.send(ctx, s, mailbox, cookie, `<m:Subscribe><m:StreamingSubscriptionRequest><t:FolderIds><t:DistinguishedFolderId Id="calendar"/></t:FolderIds>`+
		`<t:EventTypes><t:EventType>FreeBusyChangedEvent</t:EventType></t:EventTypes></m:StreamingSubscriptionRequest></m:Subscribe>`, first)
	if err != nil {
		return out, err
	}
	defer res.Body.Close()
	var got struct {
		Messages []struct {
			message
			ID string `xml:"SubscriptionId"`
		} `xml:"ResponseMessages>SubscribeResponseMessage"`
	}
	if err = element(xml.NewDecoder(io.LimitReader(res.Body, maxAnswer)), "SubscribeResponse", &got); err == nil {
		switch {
		case len(got.Messages) != 1:
			err = errors.New("unexpected response")
		case got.Messages[0].ID == "":
			m := got.Messages[0]
			err = &refusal{m.Code, strings.TrimSpace(m.Text), m.backOff()}
		}
	}
	if err != nil {
		return out, e.explain(s, err)
	}
	out = subscription{id: got.Messages[0].ID, server: s, cookie: cookie}
	for _, c := range res.Cookies() {
		if c.Name == affinity {
			out.cookie = c.Value
		}
	}
	return out, nil
}

// send asks something in the name of a mailbox's owner. near is another mailbox, whose machine is to answer.
func (e *exchange) send(ctx context.Context, s *exchangeServer, mailbox, cookie, question string, near ...string) (*http.Response, error) {
	body := `<?xml version="1.0" encoding="utf-8"?><s:Envelope xmlns:s="` + nsSOAP + `" xmlns:m="` + nsMessages + `" xmlns:t="` + nsTypes + `"><s:Header><t:RequestServerVersion Version="Exchange2013"/>` +
		`<t:ExchangeImpersonation><t:ConnectingSID><t:PrimarySmtpAddress>` + xmltree.Escape(mailbox) + `</t:PrimarySmtpAddress></t:ConnectingSID></t:ExchangeImpersonation></s:Header><s:Body>` + question + `</s:Body></s:Envelope>`
	anchor := mailbox
	if len(near) > 0 && near[0] != "" {
		anchor = near[0]
	}
	header := http.Header{}
	header.Set("X-AnchorMailbox", anchor)
	header.Set("X-PreferServerAffinity", "true")
	if cookie != "" {
		header.Set("Cookie", (&http.Cookie{Name: affinity, Value: cookie}).String())
	}
	return e.post(ctx, s, header, []byte(body))
}

// explain makes an error of what is wrong with an answer.
func (e *exchange) explain(s *exchangeServer, err error) error {
	host := hostPort(s.at)
	var r *refusal
	switch {
	case err == nil:
		return nil
	case errors.As(err, &r) && (strings.HasPrefix(r.code, "ErrorImpersonat") || r.code == "ErrorAccessDenied"):
		return fault.New(fault.Forbidden, "calendar.tell", host, "the account "+e.user+" lacks impersonation rights at "+host+", which calendar.streams requires: give it the role ApplicationImpersonation")
	case errors.As(err, &r) && r.code == "ErrorNonExistentMailbox":
		return fault.New(fault.NotFound, "calendar.tell", host, r.Error())
	case errors.As(err, &r):
		return r.explain(host, e.user)
	}
	return &fault.Error{Code: fault.Unavailable, Op: "calendar.tell", Subject: host, Text: "the calendar server " + host + " ended the streaming subscription: " + err.Error(), Err: err}
}

// readEvents reads what the server writes on a connection, one document after the other, until it ends that. changed is
// called for subscriptions with an event.
func readEvents(r io.Reader, changed func(id string)) error {
	d := xml.NewDecoder(r)
	for {
		var got struct {
			Messages []struct {
				message
				Status        string `xml:"ConnectionStatus"`
				Notifications []struct {
					ID string `xml:"SubscriptionId"`
				} `xml:"Notifications>Notification"`
			} `xml:"ResponseMessages>GetStreamingEventsResponseMessage"`
		}
		if err := element(d, "GetStreamingEventsResponse", &got); err != nil {
			return err // also where the server has left without a word
		}
		for _, m := range got.Messages {
			for _, n := range m.Notifications {
				changed(n.ID)
			}
			switch {
			case m.Code != "NoError" && m.Code != "":
				return &refusal{m.Code, strings.TrimSpace(m.Text), m.backOff()}
			case m.Status == "Closed":
				return nil
			}
		}
	}
}

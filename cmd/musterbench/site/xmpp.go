package site

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/pace"
	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
)

// answerTimeout only guards against a hang.
const answerTimeout = 5 * time.Minute

func (n *node) login(ctx context.Context, user int) (*client.Conn, error) {
	o := client.Options{Address: n.Addresses.ClientTLS, Transport: client.Direct, TLS: n.tls, Mechanism: "PLAIN", Timeout: answerTimeout}
	return client.Login(ctx, o, target.User{Local: userID(user), Domain: domain, Password: target.Secret(n.password)})
}

func (n *node) setQuietHours(ctx context.Context, user int) error {
	c, err := n.login(ctx, user)
	if err != nil {
		return err
	}
	defer c.Logout(answerTimeout)

	const private = "<publish-options><x xmlns='jabber:x:data' type='submit'>" +
		"<field var='FORM_TYPE' type='hidden'><value>http://jabber.org/protocol/pubsub#publish-options</value></field>" +
		"<field var='pubsub#access_model'><value>whitelist</value></field><field var='pubsub#max_items'><value>max</value></field></x></publish-options>"

	var periods strings.Builder
	for day := range 7 {
		fmt.Fprintf(&periods, "<quiet day='%d' from='17:00' to='08:00'/>", 1+day)
	}
	_, err = c.Ask(answerTimeout, "set", userJID(user), "<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='urn:muster:chat:status'><item id='alerts'>"+
		"<alerts xmlns='urn:muster:chat' zone='UTC'>"+periods.String()+"</alerts></item></publish>"+private+"</pubsub>", nil)
	return err
}

func (n *node) fillFiles(ctx context.Context, s size) error {
	const owners = 50
	return pace.Parallel(ctx, workers, owners, func(owner int) error {
		c, err := n.login(ctx, owner)
		if err != nil {
			return err
		}
		defer c.Logout(answerTimeout)

		for file := owner; file < s.files && err == nil; file += owners {
			content := bytes.Repeat([]byte("x"), 100+file%900)
			_, err = c.Upload(answerTimeout, n.web, "upload."+domain, n.Addresses.HTTPS, fmt.Sprintf("report-%d.txt", file), content)
		}
		return err
	})
}

// fillRecords lets pairs of users chat. The recipient reads each burst before the next one is sent.
func (n *node) fillRecords(ctx context.Context, s size) error {
	const pairs, burst, firstUser = workers, 16, 80
	if err := n.Set(ctx, "compliance.enabled", "true"); err != nil {
		return err
	}

	return pace.Parallel(ctx, workers, pairs, func(pair int) error {
		sender, err := n.login(ctx, firstUser+2*pair)
		if err != nil {
			return err
		}
		defer sender.Logout(answerTimeout)
		recipient, err := n.login(ctx, firstUser+2*pair+1)
		if err != nil {
			return err
		}
		defer recipient.Logout(answerTimeout)

		err = recipient.Send([]byte("<presence/>")) // until then, the server delivers only a few hundred messages
		share := s.records / pairs
		for first := pair * share; first < (pair+1)*share && err == nil; first += burst {
			err = chat(sender, recipient, first, min(burst, (pair+1)*share-first))
		}
		return err
	})
}

func chat(sender, recipient *client.Conn, first, count int) error {
	var messages []byte
	for i := range count {
		text := strings.Join(pick(words, 10, first+i), " ")
		messages = fmt.Appendf(messages, "<message type='chat' id='m%d' to='%s'><body>%s</body></message>", first+i, recipient.JID, text)
	}
	if err := sender.Send(messages); err != nil {
		return err
	}

	err := recipient.SetDeadline(time.Now().Add(answerTimeout))
	for i := 0; i < count && err == nil; i++ {
		_, err = recipient.Await(func(frame []byte) bool {
			recipient.Reply(frame, client.Caps{}) // the answer to a ping confirms the messages, which then leave the offline queue
			return wire.Named(frame, "message")
		})
	}
	return err
}

// bringOnline logs in users from the whole range, so that pages have sessions to count and show.
func (n *node) bringOnline(ctx context.Context) (logOut func(), err error) {
	online := make([]*client.Conn, n.users*n.options.Online/100)
	logOut = func() {
		for _, c := range online {
			if c != nil {
				_ = c.Close() // the run has ended
			}
		}
	}

	comeOnline := func(i int) error {
		c, err := n.login(ctx, i*n.users/len(online))
		if err != nil {
			return err
		}

		online[i] = c
		go c.Serve(func(frame []byte) { c.Reply(frame, client.Caps{}) })
		return c.Send([]byte("<presence/>"))
	}
	if err := n.step(ctx, fmt.Sprint(len(online), " logins"), func() error { return pace.Parallel(ctx, workers, len(online), comeOnline) }); err != nil {
		logOut()
		return nil, err
	}
	return logOut, nil
}

// measureRoomSearch follows the pages of a full-text search (XEP-0431) to its end.
func (n *node) measureRoomSearch(ctx context.Context) {
	n.record(ctx, "xmpp room search for a rare word", func() (time.Duration, error) {
		c, err := n.login(ctx, 0)
		if err != nil {
			return 0, err
		}
		defer c.Logout(answerTimeout)

		return n.cpuOfRead(func() error { return searchRoom(c) })
	})
}

func searchRoom(c *client.Conn) error {
	const form = "<x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'><value>urn:xmpp:mam:2</value></field>" +
		"<field var='{urn:xmpp:fulltext:0}fulltext'><value>" + rareWord + "</value></field></x>"

	found := 0
	count := func(frame []byte) { found += bytes.Count(frame, []byte(rareWord)) }
	if err := c.Archive(answerTimeout, bigRoom, form, "", count); err != nil {
		return err
	}
	if found != 1 {
		return fmt.Errorf("the search found %d messages instead of one", found)
	}
	return nil
}

package scale

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"github.com/emiago/sipgo"
	"github.com/emiago/sipgo/sip"

	"muster/cmd/musterbench/pace"
	"muster/internal/process/pause"
	"muster/internal/sip/pidf"
)

const (
	callTime         = 10 * time.Second
	publishTimeout   = 32 * time.Second // Timer F of RFC 3261
	composedResource = "/Status"        // from which contacts see a call
)

// makeCalls lets the users make phone calls in turn, until ctx ends. It returns the first failure.
func (r *run) makeCalls(ctx context.Context) (err error) {
	if r.CallRate == 0 {
		return nil
	}

	sip.SetDefaultLogger(slog.New(slog.DiscardHandler)) // it warns of every connection that it closes
	agent, err := sipgo.NewUA()
	if err != nil {
		return err
	}
	defer agent.Close()
	trunk, err := sipgo.NewClient(agent, sipgo.WithClientHostname("127.0.0.1"))
	if err != nil {
		return err
	}

	idle := make(chan *line, r.Users)
	for user := range r.Users {
		idle <- &line{trunk: trunk, node: r.cluster.nodes[user%r.Nodes].Addresses.Edges["sip"], user: user}
	}

	var calls sync.WaitGroup
	var first sync.Once
	for range pace.At(ctx, r.CallRate) {
		l := <-idle
		calls.Go(func() {
			if failure := l.call(ctx); failure != nil {
				first.Do(func() { err = fmt.Errorf("publishing the line state of %s: %w", account(l.user).JID(), failure) })
			} else {
				r.chatters.count(Activity{Calls: 1})
			}
			idle <- l
		})
	}
	calls.Wait()
	return err
}

// line publishes a user's line state as a CUCM SIP trunk does (RFC 3903).
type line struct {
	trunk *sipgo.Client
	node  string // its SIP address
	user  int
	tag   string // of the last publication
}

// call goes off-hook, and hangs up after callTime or when ctx ends.
func (l *line) call(ctx context.Context) error {
	if err := l.publish(ctx, "on-the-phone"); err != nil {
		return err
	}
	_ = pause.For(ctx, callTime)
	return l.publish(ctx, "available")
}

func (l *line) publish(ctx context.Context, activity string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), publishTimeout)
	defer cancel()
	response, err := l.trunk.Do(ctx, l.request(activity))
	if err != nil {
		return err
	}

	if response.StatusCode == 412 && l.tag != "" { // the publication has expired since the last call
		l.tag = ""
		return l.publish(ctx, activity)
	}
	tag := response.GetHeader("SIP-ETag")
	if !response.IsSuccess() || tag == nil {
		return fmt.Errorf("%s answered %d %s", l.node, response.StatusCode, response.Reason)
	}
	l.tag = tag.Value()
	return nil
}

func (l *line) request(activity string) *sip.Request {
	number := strconv.Itoa(100_000 + l.user)
	uri, activities := "sip:"+number+"@127.0.0.1", []string{activity}
	state := pidf.Document{Entity: uri, Activities: activities,
		Tuples: []pidf.Tuple{{ID: "cmp-" + number, Open: true, Activities: activities, Contact: uri, Since: time.Now()}}}

	q := sip.NewRequest(sip.PUBLISH, sip.Uri{Scheme: "sip", User: account(l.user).Local, Host: domain})
	q.AppendHeader(sip.NewHeader("Event", "presence"))
	q.AppendHeader(sip.NewHeader("Expires", "3600"))
	q.AppendHeader(sip.NewHeader("Content-Type", pidf.ContentType))
	if l.tag != "" {
		q.AppendHeader(sip.NewHeader("SIP-If-Match", l.tag))
	}
	q.SetBody(state.Write(true))
	q.SetTransport("TCP")
	q.SetDestination(l.node)
	return q
}

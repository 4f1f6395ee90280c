package xmpp

import (
	"strings"
	"time"
)

// A sleeping laptop does not close its connection. The general timeouts spare inactive clients, which may be phones, and
// keep a lost session for resumption. The web chat needs no such patience: while it runs, it sends
// something at least every 85 seconds, even if the browser fires a hidden tab's timers only once a minute.
const (
	webChatIdle    = 90 * time.Second  // silence before a probe, which the page answers without any timer
	webChatTimeout = 170 * time.Second // silence that ends the session; contacts must know within three minutes
	webChatAnswer  = 10 * time.Second  // a running page answers a probe sooner than this
)

// webChatClient is the software name that the web chat sends (XEP-0388).
const webChatClient = "Muster chat"

// chatDevice is what a stream's web chat runs on.
type chatDevice uint8

const (
	notWebChat chatDevice = iota
	chatOnComputer
	chatOnPhone
)

// chatDeviceOf reads a client name such as "Muster chat on Safari, iPhone".
func chatDeviceOf(client string) chatDevice {
	if !strings.HasPrefix(client, webChatClient) {
		return notWebChat
	}

	switch _, system, _ := strings.Cut(client, ", "); system {
	case "Android", "iPhone", "iPad":
		return chatOnPhone
	}
	return chatOnComputer
}

// checkWebChat applies the idle timeouts to a web chat's stream. It does not wait.
func (s *session) checkWebChat(st *stream, p patience) {
	heard := st.heard.Load()
	if passed(heard, webChatTimeout, p.now) {
		st.kill()
		return
	}

	inactivePhone := st.chat == chatOnPhone && s.Asleep()
	if !inactivePhone {
		p.idle = min(p.idle, webChatIdle)
	}
	s.probe(st, s.silent(st, p), p.now)
}

// limitResumption shortens the time for resumption if this lost stream is that of a silent web chat. It does not
// matter who gave up first: the sweeper, TCP keepalive or a proxy. A page that was responsive keeps the full time.
func (st *stream) limitResumption(sm *management) {
	now, heard := time.Now(), st.heard.Load()
	answerTime := min(webChatAnswer, st.run.srv.o.Live.Duration(setProbeTimeout))
	silent := passed(heard, webChatIdle, now) || passed(st.asked.Load(), answerTime, now)

	end := time.Unix(0, heard).Add(webChatTimeout)
	sm.silent = st.chat != notWebChat && silent
	if sm.silent && end.Before(sm.until) {
		sm.until = end
	}
}

package webservices

import (
	"cmp"
	"time"

	"muster/fsm/config"
	"muster/internal/model/pwsapi"
	"muster/internal/phrase"
	"muster/monitor/health"
)

var setRate = config.Int("pws.request_rate", 1000, 1, 100_000, config.Cluster,
	"Rate limit of the Presence Web Service, in requests per second and node. It applies to each application, including the application's user sessions, and to each user who logs in directly.")

var alarmRate = health.DeclareAlarm(health.Condition{Name: "pws-rate-limited", Scope: health.Node, Severity: health.Warning,
	Title: "An application is rate-limited", Page: "integrations/pws",
	Effect: "A Presence Web Service application exceeded `pws.request_rate` within the last five minutes, and its requests were rejected with code 212.",
	Remedy: "Have the application subscribe instead of polling, or raise `pws.request_rate`."})

var textRate = phrase.New("alarm.pws-rate-limited", "%s exceeded pws.request_rate and its requests were rejected; have it subscribe instead of polling, or raise the setting")

const rateAlarmTime = 5 * time.Minute

// callerSecond is the key of the rate limit: an application or a user, in one second of the clock.
type callerSecond struct {
	who    string
	second int64
}

// limitHit is the last request that exceeded the rate limit.
type limitHit struct {
	who string
	at  time.Time
}

// admit authenticates a request and applies the rate limit.
func (s *service) admit(key string) (caller, error) {
	c, err := s.authenticate(key)
	if err != nil {
		return c, err
	}

	who, now := cmp.Or(c.Application, c.User.String()), time.Now()
	if !s.limiter.Allow(callerSecond{who, now.Unix()}, s.Live.Int(setRate), now) {
		s.limited.Store(&limitHit{who, now})
		return c, pwsapi.RateLimited.Err("too many requests per second: slow down")
	}
	return c, nil
}

// Alarms implements health.Reporter.
func (s *service) Alarms() []health.Alarm {
	hit := s.limited.Load()
	if hit == nil || time.Since(hit.at) > rateAlarmTime {
		return nil
	}
	return []health.Alarm{alarmRate.Alarm(textRate.Text(hit.who))}
}

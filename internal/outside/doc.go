// Package outside is the failure policy for outside systems: LDAP, CUCM, calendar servers, S3, SFTP,
// SMTP, webhooks and push gateways. An integration only says which Class an error has.
//
//	Temporary  timeout, reset, 5xx, 429  next server at once; back off, honoring Retry-After; delete nothing
//	Rejected   wrong credentials         no attempts on any node until they change or a long pause ends; alarm
//	Refused    one item                  the caller skips and reports that item; the server counts as healthy
//
// The fourth class, no recent success, follows from Config.MaxAge.
//
// A feature receives the node's Hub in router.Env, an edge through edges.Node. It registers each
// system once, which also gives it a row in `muster status integration`, alarms, metrics and a
// Troubleshooter check:
//
//	sys := hub.System(outside.Spec{Name: "calendar", Test: "muster test calendar", Config: func() outside.Config {
//		return outside.Config{Servers: servers(), Credentials: user() + "\x00" + password(), Timeout: time.Minute, MaxAge: time.Hour}
//	}})
//	client := http.Client{Transport: hub.Transport(tlspolicy.Link{CAs: cas})} // obeys outbound.proxy
//
//	defer sys.Polling()() // only in a job that is expected to succeed regularly
//	for sys.Wait(ctx) == nil {
//		err := sys.Do(ctx, func(ctx context.Context, server string) error {
//			res, err := client.Do(request(ctx, server))
//			if err != nil {
//				return err // unmarked errors are temporary
//			}
//			defer res.Body.Close()
//			if err := outside.FromStatus(res.StatusCode, res.Header, nil); err != nil {
//				return err
//			}
//			return read(res.Body) // still under the deadline
//		})
//		…
//	}
//
// An administrator's connection test wraps its context with AsTest. A nil *Hub is valid: its systems
// are tracked in memory only and its transports connect directly.
//
// Invariants: credentials are stored and replicated only as a keyed hash; marking an error preserves
// its text and its chain for errors.Is and errors.As.
package outside

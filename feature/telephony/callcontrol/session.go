package callcontrol

import (
	"context"
	"slices"

	"muster/internal/fault"
	"muster/internal/format/xmltree"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/sip/csta"
)

const (
	maxUserSessions = 8 // on one node; a further one replaces the oldest, whose client has usually restarted
	maxMonitors     = 8 // of a session
)

// session is a CSTA association.
type session struct {
	grant
	f      *Feature
	client csta.Client

	// Guarded by Feature.mu.
	monitors map[string]*lineMonitor
	closed   bool
}

// OpenSession implements csta.Switch.
func (f *Feature) OpenSession(c csta.Client) (csta.Session, error) {
	f.active.Store(true)
	f.mu.Lock() // before the check, so that review sees every session that passed it
	defer f.mu.Unlock()
	g, err := f.authorize(c.User)
	if err != nil {
		return nil, err
	}
	if _, err := f.ownLine(c.User, c.Line); err != nil {
		return nil, err
	}
	if others := f.sessions[c.User]; len(others) >= maxUserSessions {
		others[0].end()
	}
	s := &session{grant: g, f: f, client: c, monitors: map[string]*lineMonitor{}}
	f.sessions[c.User] = append(f.sessions[c.User], s)
	return s, nil
}

// entitled reports whether the session may continue. The caller holds Feature.mu.
func (s *session) entitled() bool {
	lines := s.f.lines(s.user)
	for _, m := range s.monitors {
		if !slices.Contains(lines, m.line) {
			return false
		}
	}
	return len(lines) > 0 && s.f.holds(s.grant, "")
}

// Close implements csta.Session.
func (s *session) Close() {
	s.f.mu.Lock()
	defer s.f.mu.Unlock()
	s.close()
}

func (s *session) close() {
	s.closed = true
	for _, m := range s.monitors {
		m.stop()
	}
	removeFrom(s.f.sessions, s.user, s)
}

// end closes the session and tells its client. The caller holds Feature.mu.
func (s *session) end() {
	s.close()
	s.client.End()
}

// endSessions ends a user's sessions on this node.
func (f *Feature) endSessions(u jid.JID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range slices.Clone(f.sessions[u]) {
		s.end()
	}
}

var errRevoked = fault.New(fault.Forbidden, "callcontrol", "", "the call control session has ended; start a new one")

// Handle implements csta.Session.
func (s *session) Handle(ctx context.Context, r *csta.Request) []byte {
	s.f.requests.Add(1)
	handle := handlers[r.Service()]
	if handle == nil || !slices.Contains(s.f.services(), r.Service()) {
		return r.ErrorResponse(fault.New(fault.NotSupported, "callcontrol", r.Name, "the requested CSTA service is not available for remote call control"))
	}
	if !s.f.holds(s.grant, "") {
		return r.ErrorResponse(errRevoked)
	}
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	result, err := handle(s, operation.As(ctx, operation.Caller{Name: s.user.String(), Surface: "csta", From: s.client.Address}), r)
	if err != nil {
		s.f.router.Logger().Debug("csta_refused", "user", s.user, "service", r.Name, "error", err)
		return r.ErrorResponse(err)
	}
	return r.Response(result...)
}

// line returns the user's line that a request parameter names, and the parameter's value.
func (s *session) line(r *csta.Request, path ...string) (line, device string, err error) {
	if device = r.Value(path...); device == "" || len(device) > maxDeviceID {
		return "", "", csta.Error(fault.BadRequest, csta.InvalidDevice, "the device is missing or too long")
	}
	line, err = s.f.ownLine(s.user, device)
	return line, device, err
}

// maxDeviceID is the longest device identifier, in bytes. Events repeat it several times.
const maxDeviceID = 256

func (s *session) monitorStart(_ context.Context, r *csta.Request) ([]*xmltree.Element, error) {
	f := s.f
	f.mu.Lock()
	defer f.mu.Unlock()
	line, device, err := s.line(r, "monitorObject", "deviceObject")
	switch {
	case err != nil:
		return nil, err
	case s.closed:
		return nil, errRevoked
	case len(s.monitors) >= maxMonitors:
		return nil, fault.New(fault.Overloaded, "callcontrol", line, "the call control session has too many CSTA line monitors; stop one first")
	}
	m := &lineMonitor{ID: newID(), Device: device, session: s, line: line, namespace: r.Namespace, unwatch: func() {},
		settings: f.lineSettings(s.user, line), controlled: map[string]csta.Call{}, observed: map[string]*observedCall{}}
	s.monitors[m.ID], f.monitors[s.user] = m, append(f.monitors[s.user], m)
	for _, c := range f.calls(s.user, line) {
		m.controlledChanged(c.Call)
	}
	if f.backend != nil {
		m.unwatch = f.backend.Watch(line, func(all []csta.Call) {
			f.mu.Lock()
			defer f.mu.Unlock()
			if !m.stopped {
				m.observedChanged(all)
			}
		})
	}
	return []*xmltree.Element{xmltree.Text("monitorCrossRefID", m.ID)}, nil
}

func (s *session) monitorStop(_ context.Context, r *csta.Request) ([]*xmltree.Element, error) {
	s.f.mu.Lock()
	defer s.f.mu.Unlock()
	m := s.monitors[r.Value("monitorCrossRefID")]
	if m == nil {
		return nil, csta.Error(fault.NotFound, csta.InvalidMonitor, "the session has no such monitor")
	}
	m.stop()
	return nil, nil
}

func (s *session) snapshotDevice(_ context.Context, r *csta.Request) ([]*xmltree.Element, error) {
	line, device, err := s.line(r, "snapshotObject")
	if err != nil {
		return nil, err
	}
	var all []csta.Call
	s.f.mu.Lock()
	for _, m := range s.monitors {
		if m.line == line {
			all = m.visible()
		}
	}
	s.f.mu.Unlock()
	for _, c := range s.f.calls(s.user, line) {
		all = append(all, c.Call)
	}
	data := xmltree.New("snapshotData")
	for _, c := range all {
		data.Add(xmltree.New("snapshotDeviceResponseInfo", csta.Connection("connectionIdentifier", c.ID, device),
			xmltree.New("localCallState", xmltree.New("compoundCallState", xmltree.Text("localConnectionState", c.LocalState())))))
	}
	return []*xmltree.Element{xmltree.New("crossRefIDorSnapshotData", data)}, nil
}

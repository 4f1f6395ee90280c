package callcontrol

import (
	"context"

	"muster/feature/telephony/callcontrol/state"
	"muster/internal/fault"
	"muster/internal/format/xmltree"
	"muster/internal/sip/csta"
)

// handler runs a CSTA service and returns the content of its response.
type handler func(s *session, ctx context.Context, r *csta.Request) ([]*xmltree.Element, error)

var handlers = map[csta.Service]handler{
	csta.RequestSystemStatus: (*session).systemStatus,
	csta.GetCSTAFeatures:     (*session).features,
	csta.MonitorStart:        (*session).monitorStart,
	csta.MonitorStop:         (*session).monitorStop,
	csta.SnapshotDevice:      (*session).snapshotDevice,
	csta.MakeCall:            (*session).makeCall,
	csta.ConsultationCall:    (*session).consultationCall,
	csta.TransferCall:        (*session).transferCall,
	csta.AnswerCall:          sequence(step{csta.AnswerCall, "callToBeAnswered"}),
	csta.ClearConnection:     sequence(step{csta.ClearConnection, "connectionToBeCleared"}),
	csta.HoldCall:            sequence(step{csta.HoldCall, "callToBeHeld"}),
	csta.RetrieveCall:        sequence(step{csta.RetrieveCall, "callToBeRetrieved"}),
	csta.AlternateCall:       sequence(step{csta.HoldCall, "activeCall"}, step{csta.RetrieveCall, "heldCall"}),
	csta.ReconnectCall:       sequence(step{csta.ClearConnection, "activeCall"}, step{csta.RetrieveCall, "heldCall"}),
	csta.DeflectCall:         redirect("callToBeDiverted", "newDestination"),
	csta.SingleStepTransfer:  redirect("activeCall", "transferredTo"),
	csta.GetForwarding:       (*session).getForwarding,
	csta.SetForwarding:       (*session).setForwarding,
	csta.GetDoNotDisturb:     (*session).getDoNotDisturb,
	csta.SetDoNotDisturb:     (*session).setDoNotDisturb,
}

func (*session) systemStatus(context.Context, *csta.Request) ([]*xmltree.Element, error) {
	return []*xmltree.Element{xmltree.Text("systemStatus", "normal")}, nil
}

func (s *session) features(context.Context, *csta.Request) ([]*xmltree.Element, error) {
	return csta.Features(s.f.services()), nil
}

// call returns the user's call that a connection parameter names.
func (s *session) call(r *csta.Request, parameter string) (placedCall, error) {
	return s.f.ownCall(s.user, r.Value(parameter, "callID"))
}

// step is a service to run on the call that a connection parameter names.
type step struct {
	service   csta.Service
	parameter string
}

// sequence returns a handler that runs steps in order, once all their calls are known to be the user's.
func sequence(steps ...step) handler {
	return func(s *session, ctx context.Context, r *csta.Request) (_ []*xmltree.Element, err error) {
		calls := make([]placedCall, len(steps))
		for i, step := range steps {
			if calls[i], err = s.call(r, step.parameter); err != nil {
				return nil, err
			}
		}
		for i, step := range steps {
			if err := s.f.control(ctx, step.service, calls[i]); err != nil {
				return nil, err
			}
		}
		return nil, nil
	}
}

// redirect returns a handler that sends a call to another destination.
func redirect(connection, destination string) handler {
	return func(s *session, ctx context.Context, r *csta.Request) ([]*xmltree.Element, error) {
		c, err := s.call(r, connection)
		if err != nil {
			return nil, err
		}
		number, err := s.f.admit(ctx, r.Service(), s.user, c.Line, r.Value(destination))
		if err != nil {
			return nil, err
		}
		err = s.f.runAt(ctx, c.node, csta.Command{Service: r.Service(), User: s.user, Line: c.Line, Call: c.ID, Number: number})
		if r.Service() == csta.DeflectCall {
			return nil, err
		}
		return []*xmltree.Element{csta.Connection("transferredCall", c.ID, csta.DeviceID(number))}, err
	}
}

func (s *session) makeCall(ctx context.Context, r *csta.Request) ([]*xmltree.Element, error) {
	line, device, err := s.line(r, "callingDevice")
	if err != nil {
		return nil, err
	}
	id, err := s.f.makeCall(ctx, s.user, line, r.Value("calledDirectoryNumber"), r.Value("autoOriginate") == "doNotPrompt")
	return []*xmltree.Element{csta.Connection("callingDevice", id, device)}, err
}

func (s *session) consultationCall(ctx context.Context, r *csta.Request) ([]*xmltree.Element, error) {
	c, err := s.call(r, "existingCall")
	if err != nil {
		return nil, err
	}
	number, err := s.f.admit(ctx, csta.ConsultationCall, s.user, c.Line, r.Value("consultedDevice"))
	if err == nil && c.State != csta.Held {
		err = s.f.control(ctx, csta.HoldCall, c)
	}
	if err != nil {
		return nil, err
	}
	id, err := s.f.dial(ctx, s.user, c.Line, number, true)
	return []*xmltree.Element{csta.Connection("initiatedCall", id, r.Value("existingCall", "deviceID"))}, err
}

func (s *session) transferCall(ctx context.Context, r *csta.Request) ([]*xmltree.Element, error) {
	held, err := s.call(r, "heldCall")
	if err != nil {
		return nil, err
	}
	active, err := s.call(r, "activeCall")
	if err != nil {
		return nil, err
	}
	if held.ID == active.ID || held.Line != active.Line || held.node != active.node {
		return nil, fault.New(fault.NotAllowed, "callcontrol", held.ID, "a call transfer requires two calls on the same line, controlled by the same cluster node")
	}
	err = s.f.runAt(ctx, held.node, csta.Command{Service: csta.TransferCall, User: s.user, Line: held.Line, Call: held.ID, Other: active.ID})
	if err == nil {
		s.f.router.Audit(ctx, "callcontrol.transfer", "user="+s.user.String()+" line="+held.Line+" held="+held.Peer+" active="+active.Peer, nil)
	}
	return []*xmltree.Element{csta.Connection("transferredCall", active.ID, csta.DeviceID(active.Peer))}, err
}

func (s *session) getForwarding(_ context.Context, r *csta.Request) ([]*xmltree.Element, error) {
	line, _, err := s.line(r, "device")
	number := s.f.lineSettings(s.user, line).Forward
	item := xmltree.New("forwardListItem", xmltree.Text("forwardingType", csta.ForwardImmediate), csta.Flag("forwardStatus", number != ""))
	if number != "" {
		item.Add(xmltree.Text("forwardDN", csta.DeviceID(number)))
	}
	return []*xmltree.Element{xmltree.New("forwardingList", item)}, err
}

func (s *session) setForwarding(ctx context.Context, r *csta.Request) ([]*xmltree.Element, error) {
	line, _, err := s.line(r, "device")
	if err != nil {
		return nil, err
	}
	on, err := r.Bool("activateForward")
	kind, destination := r.Value("forwardingType"), r.Value("forwardDN")
	switch {
	case err != nil:
		return nil, err
	case kind != "" && kind != csta.ForwardImmediate:
		return nil, fault.New(fault.BadRequest, "callcontrol", line, "only forwardImmediate is supported as the CSTA forwarding type (forward all calls)")
	case !on:
		destination = ""
	case destination == "":
		return nil, csta.Error(fault.BadRequest, csta.InvalidDestination, "forwardDN is missing")
	}
	return nil, s.f.setForwarding(ctx, s.user, line, destination)
}

func (s *session) getDoNotDisturb(_ context.Context, r *csta.Request) ([]*xmltree.Element, error) {
	line, _, err := s.line(r, "device")
	return []*xmltree.Element{csta.Flag("doNotDisturbOn", s.f.lineSettings(s.user, line).DoNotDisturb)}, err
}

func (s *session) setDoNotDisturb(ctx context.Context, r *csta.Request) ([]*xmltree.Element, error) {
	line, _, err := s.line(r, "device")
	if err != nil {
		return nil, err
	}
	on, err := r.Bool("doNotDisturbOn")
	if err != nil || on == s.f.lineSettings(s.user, line).DoNotDisturb {
		return nil, err
	}
	return nil, s.f.router.Propose(ctx, state.DoNotDisturbEntry(s.user, s.f.lineAt(s.user, line).Number, on))
}

package softphone

// Reason is why a call has ended or a request was refused.
type Reason struct {
	Condition string `json:"condition"`      // of XEP-0166 section 7.4
	Code      string `json:"code,omitempty"` // by which clients translate Text; empty for a normal hangup
	Text      string `json:"text,omitempty"`
}

// Reasons without a failure.
var (
	Success     = Reason{Condition: "success"}
	Cancelled   = Reason{Condition: "cancel"}
	Gone        = Reason{Condition: "gone"}
	Transferred = Reason{Condition: "success", Code: "transferred"}

	// TransferUnconfirmed ends a call whose party hangs up before it has reported the outcome of a transfer. Some
	// phones do that when they have succeeded, so clients receive it as Transferred.
	TransferUnconfirmed = *Transferred.With("The transfer was not confirmed.")

	// AnsweredElsewhere ends an incoming call that another phone has taken. No other unanswered call ends with success.
	AnsweredElsewhere = Success
)

// Failures of a call. Their codes are listed in docs/xmpp.md.
var (
	Emergency       = Reason{"security-error", "emergency", "Emergency calls cannot be made from this computer. Use a phone."}
	EmergencyFailed = Reason{"general-error", "emergency-failed", "The emergency call did not get through. Use a phone."}
	NotAllowed      = Reason{"security-error", "not-allowed", "Calls to this number are not allowed."}
	InvalidNumber   = Reason{"general-error", "invalid-number", "The number is not valid or not in service."}
	TooManyCalls    = Reason{"general-error", "too-many-calls", "The limit of simultaneous calls is reached. Try again later."}
	Busy            = Reason{"busy", "busy", "The line is busy."}
	Declined        = Reason{"decline", "declined", "The call was declined."}
	NoAnswer        = Reason{"timeout", "no-answer", "The call was not answered."}
	Unavailable     = Reason{"general-error", "unavailable", "The phone system is not available. Try again later."}
	Incompatible    = Reason{"incompatible-parameters", "incompatible", "The phone system and this client have no codec or encryption in common."}
	MediaFailed     = Reason{"connectivity-error", "media-failed", "The call ended because no audio arrived."}
	ServerStopped   = Reason{"gone", "server-stopped", "The call ended because its server stopped. Call again."}
	Revoked         = Reason{"gone", "revoked", "The call ended because it is no longer allowed."}
)

// Failures of a request, after which the call continues.
var (
	UnknownCall    = Reason{Code: "unknown-session"}
	OutOfOrder     = Reason{Code: "out-of-order"}
	HoldFailed     = Reason{Code: "hold-failed", Text: "The phone system did not accept the request."}
	TransferFailed = Reason{Code: "transfer-failed", Text: "The call could not be transferred."}
)

// With returns the reason with a more specific text.
func (r Reason) With(text string) *Reason {
	r.Text = text
	return &r
}

// Is reports whether two reasons differ at most in their texts.
func (r Reason) Is(other Reason) bool { return r.Condition == other.Condition && r.Code == other.Code }

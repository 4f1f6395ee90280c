package stack

import (
	"log/slog"
	"net/netip"
	"sync"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/wire"
)

// SourceCheck reports whether a response or CANCEL comes from a peer of its transaction.
type SourceCheck func(sip.Message) bool

// Sources keeps other hosts' responses and CANCEL requests from transactions, which sipgo matches by their headers alone.
type Sources struct {
	Logger  *slog.Logger
	Trusted func(transport string, source netip.AddrPort) bool // such a host passes every check

	sent, received sync.Map // *SourceCheck by transaction key
}

// Sending applies a check, unless it is nil, to the responses to a request until done is called.
func (s *Sources) Sending(r *sip.Request, check SourceCheck) (done func()) {
	key, err := sip.ClientTxKeyMake(r)
	if err != nil || check == nil { // without a key, there is no transaction
		return func() {}
	}

	s.sent.Store(key, &check)
	return func() { s.sent.CompareAndDelete(key, &check) }
}

// Invited lets only the sender of an INVITE cancel it.
func (s *Sources) Invited(r *sip.Request, tx sip.ServerTransaction) {
	key, _ := sip.ServerTxKeyMake(r) // the transaction has this key
	sender := wire.Source(r).Addr()
	check := SourceCheck(func(m sip.Message) bool { return wire.Source(m).Addr() == sender })

	s.received.Store(key, &check)
	afterTransaction(tx, func() { s.received.CompareAndDelete(key, &check) })
}

func afterTransaction(tx sip.Transaction, fn func()) {
	if !tx.OnTerminate(func(string, error) { fn() }) {
		fn()
	}
}

// Filter must see each message before sipgo's transaction layer. A handler cannot discard a message, so one that fails
// its check gets a branch that matches no transaction.
func (s *Sources) Filter(m sip.Message) {
	check, found := s.checkOf(m)
	if !found || (*check.(*SourceCheck))(m) || s.Trusted(m.Transport(), wire.Source(m)) {
		return
	}

	s.Logger.Debug("sip_refused", "method", m.CSeq().MethodName, "from", m.Source(), "reason", "not a peer of the transaction")
	m.Via().Params = sip.HeaderParams{{K: "branch", V: sip.GenerateBranch()}}
}

// checkOf finds nothing for a malformed message, whose key is empty.
func (s *Sources) checkOf(m sip.Message) (check any, found bool) {
	r, isRequest := m.(*sip.Request)
	if !isRequest {
		key, _ := sip.ClientTxKeyMake(m)
		return s.sent.Load(key)
	}
	if !r.IsCancel() || r.CSeq() == nil {
		return nil, false
	}

	cseq := r.CSeq()
	method := cseq.MethodName
	cseq.MethodName = sip.INVITE // for the key of the transaction that it cancels
	key, _ := sip.ServerTxKeyMake(r)
	cseq.MethodName = method
	return s.received.Load(key)
}

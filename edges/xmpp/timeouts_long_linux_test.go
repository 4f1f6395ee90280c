//go:build long

package xmpp

import (
	"testing"

	"muster/internal/testutil/loopback"
)

// TestTimeoutsOnSockets repeats the tests of timeouts and rates in real time, where idle connections are parked in the
// poller. It needs an idle machine.
func TestTimeoutsOnSockets(t *testing.T) {
	timed = func(t *testing.T, test func(*testing.T)) { test(t) }
	defer func() { timed = loopback.Simulate }()
	t.Run("AcknowledgedSoon", TestAcknowledgedSoon)
	t.Run("AnswersAreBounded", TestAnswersAreBounded)
	t.Run("BombsAreRefusedAtOnce", TestBombsAreRefusedAtOnce)
	t.Run("BoshKeys", TestBoshKeys)
	t.Run("BoshLost", TestBoshLost)
	t.Run("BoshOrder", TestBoshOrder)
	t.Run("BoshPause", TestBoshPause)
	t.Run("BoshResumes", TestBoshResumes)
	t.Run("ByteRate", TestByteRate)
	t.Run("ClientHangsUpFirst", TestClientHangsUpFirst)
	t.Run("CommandInjection", TestCommandInjection)
	t.Run("ExpiryHandsBackWhatWasNotDelivered", TestExpiryHandsBackWhatWasNotDelivered)
	t.Run("FewStanzasAreAcknowledgedToo", TestFewStanzasAreAcknowledgedToo)
	t.Run("IdleClientsAreAsked", TestIdleClientsAreAsked)
	t.Run("KeyUpdate", TestKeyUpdate)
	t.Run("LoginWaitIsBounded", TestLoginWaitIsBounded)
	t.Run("MovedWhileItIsTakenOver", TestMovedWhileItIsTakenOver)
	t.Run("OneQuestionForMany", TestOneQuestionForMany)
	t.Run("OverflowWithoutManagement", TestOverflowWithoutManagement)
	t.Run("RealRouterBouncesAfterExpiry", TestRealRouterBouncesAfterExpiry)
	t.Run("RecordsAreWeighed", TestRecordsAreWeighed)
	t.Run("ResumeAtLoginOfExpiredSession", TestResumeAtLoginOfExpiredSession)
	t.Run("ResumeIsPutOff", TestResumeIsPutOff)
	t.Run("ResumedTooLate", TestResumedTooLate)
	t.Run("SlowLoris", TestSlowLoris)
	t.Run("StopInTheMiddle", TestStopInTheMiddle)
	t.Run("TalkingIsProof", TestTalkingIsProof)
	t.Run("Throttle", TestThrottle)
	t.Run("UnansweredPingProvesNothing", TestUnansweredPingProvesNothing)
	t.Run("WebSocketIdle", TestWebSocketIdle)
	t.Run("WriteStall", TestWriteStall)
}

package scenarios_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"muster/internal/operation"
)

// The setups of docs/operator/softphone.md, and the mistakes that it warns of.

func TestSoftphoneE164Example(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/operator/softphone.md")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(guide), "### Example with +E.164 lines")
	example, _, _ = strings.Cut(example, "\n#")
	destination := regexp.MustCompile("Remote destination \\| `(\\d+)`").FindStringSubmatch(example)[1]

	withSoftphone(t, "its commands", func(w *softphoneWorld) {
		for _, m := range regexp.MustCompile(`muster settings (set (\S+) .*)`).FindAllStringSubmatch(example, -1) {
			if !strings.HasSuffix(m[2], ".trunks") { // those stay the scripted PBX
				w.step(strings.ReplaceAll(m[1], "'", ""))
			}
		}
		w.office.line("alice", "+14085558001")
		w.office.line("bob", "+14085558002")

		for dialed, sent := range map[string]string{"8002": "+14085558002", "+12025550143": "+12025550143", "+14085558999": "+14085558999"} {
			s, d, invite := w.dial(w.alice, dialed, sent)
			w.pbx.contains(invite, "From:<sip:"+destination+"@", "P-Asserted-Identity:<sip:"+destination+"@")
			d.reply(invite, "200 OK", pbxAudio)
			s.want("session-accept")
			d.ask("BYE", "", "200")
		}
		w.propose(w.alice, "+19005550100").want(`code="not-allowed"`)

		d := w.ring("+14085558002", destination, pbxAudio)
		w.ringing(w.alice, "").answer()
		d.final("INVITE", "200")
		d.ask("BYE", "", "200")

		w.step("set softphone.route_emergency_calls true")
		_, _, invite := w.dial(w.alice, "911", "911")
		w.pbx.contains(invite, "From:<sip:+14085558001@")
	})
}

func TestSoftphoneSetupMistakes(t *testing.T) {
	wantProblem := func(w *softphoneWorld, text string, want bool) {
		w.t.Helper()
		if status := fmt.Sprint(w.do("softphone.status", nil)); strings.Contains(status, text) != want {
			w.t.Errorf("%q in the status: want %t, got %s", text, want, status)
		}
	}
	call := func(w *softphoneWorld, number, status string) {
		w.t.Helper()
		s, d, invite := w.dial(w.alice, number, number)
		d.reply(invite, status, "")
		s.want("<reject")
	}
	test := func(w *softphoneWorld) *operation.TestReport {
		w.t.Helper()
		report := make(chan any, 1)
		go func() { report <- w.do("softphone.test", nil) }()
		ping := w.pbx.next(func(m sipMessage) bool { return strings.HasPrefix(m.first, "OPTIONS ") })
		w.pbx.dialog(1, "pbx", "muster").reply(ping, "200 OK", "")
		return (<-report).(*operation.TestReport)
	}

	withSoftphone(t, "a remote destination that the PBX does not match", func(w *softphoneWorld) {
		w.steps("set softphone.line_prefix 77", "set softphone.call_with_prefix true")
		w.separate()
		w.ring("778001", "778002", pbxAudio).final("INVITE", "480")
		w.wantStopped("alice>bob", 1)
	})
	withSoftphone(t, "an unlisted node", func(w *softphoneWorld) {
		second, third := w.agentAt("127.0.0.2:5090"), w.agentAt("127.0.0.3:5090")
		second.dialog(1, "8500", "8777").ask("INVITE", pbxAudio, "401", sdpContent)
		third.dialog(1, "pbx", "muster").ask("OPTIONS", "", "401")
		wantProblem(w, "sip.trunks", false)

		second.dialog(1, "8500", "8002").ask("INVITE", pbxAudio, "401", sdpContent)
		third.dialog(1, "pbx", "muster").ask("OPTIONS", "", "401", "User-Agent: Cisco-CUCM14.0")
		wantProblem(w, "127.0.0.2, 127.0.0.3", true)
		w.step("set sip.trunks 127.0.0.0/30")
		wantProblem(w, "sip.trunks", false)
	})
	for name, numbers := range map[string][]string{"a line": {"8002"}, "several numbers": {"8500", "8500", "8501", "8502"}} {
		withSoftphone(t, "a host name that gets 404 for "+name, func(w *softphoneWorld) {
			const remedy = "Cluster Fully Qualified Domain Name"
			if report := test(w); report.Failed || report.Warning != "" {
				w.t.Errorf("with an IP address: %v", report)
			}

			w.step("set softphone.trunks localhost:5090/udp")
			if report := test(w); report.Failed || !strings.Contains(report.Warning, remedy) {
				w.t.Errorf("before a call: %v", report)
			}

			for _, number := range numbers {
				wantProblem(w, remedy, false)
				call(w, number, "404 Not Found")
			}
			wantProblem(w, remedy, true)
			if report := test(w); !strings.Contains(report.Text, "cannot place calls") || !strings.Contains(fmt.Sprint(report.Steps), remedy) {
				w.t.Errorf("after 404: %v", report)
			}

			call(w, "8002", "486 Busy Here")
			call(w, "8002", "404 Not Found")
			wantProblem(w, remedy, false)
			if report := test(w); strings.Contains(fmt.Sprint(report), remedy) {
				w.t.Errorf("after a call that arrived: %v", report)
			}
		})
	}
}

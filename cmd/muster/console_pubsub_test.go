package main

import (
	"html"
	"net/url"
	"strings"
	"testing"

	"muster/router/stanza"
)

func (r *accessRig) pubsubPages() {
	r.send(r.bind(bob), "<iq type='set' id='c' to='pubsub.x.test'><pubsub xmlns='"+stanza.NSPubSub+"'><create node='a&amp;b'/></pubsub></iq>")
	const subject = "?node=a%26b&service=pubsub.x.test"
	shows := func(path string, texts ...string) {
		_, page := r.console(path, nil)
		for _, text := range texts {
			if !strings.Contains(html.UnescapeString(page), text) {
				r.t.Errorf("%s lacks %s", path, text)
			}
		}
	}
	r.await("the node is created", func() bool { return len(r.must("pubsub.service-list", object{})["nodes"].([]any)) == 1 })
	shows("do/pubsub.service-list", "<th>Node</th>", "<th>Access model</th>", "do/pubsub.service-show"+subject+`">a&b</a>`)
	shows("do/pubsub.service-show"+subject, "pubsub.x.test · a&b", "do/pubsub.service-affiliation"+subject, "do/pubsub.service-delete"+subject)
	shows("do/pubsub.service-delete"+subject, `value="pubsub.x.test"`, `value="a&b"`)
	if _, page := r.console("do/pubsub.service-delete", url.Values{"service": {"pubsub.x.test"}, "node": {"a&b"}, confirmLoss: {"1"}}); !strings.Contains(page, "Deleted pubsub node a&amp;b.") {
		r.t.Error("the deletion is not confirmed")
	}
	if nodes := r.must("pubsub.service-list", object{})["nodes"].([]any); len(nodes) != 0 {
		r.t.Errorf("the node was not deleted: %v", nodes)
	}
}

func TestOneLineReplacesControls(t *testing.T) {
	if got := oneLine("a\nb\u009bc\u202ed\u2028é"); got != "a b c d é" {
		t.Errorf("got %q", got)
	}
}

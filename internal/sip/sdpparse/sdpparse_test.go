package sdpparse

import (
	"reflect"
	"strings"
	"testing"
)

const twoStreams = "v=0\r\nc=IN IP4 192.0.2.1\r\na=sendonly \r\n" +
	"m=video  5000 RTP/AVP 96\nc=IN IP4 192.0.2.9\na=inactive\nm=audio 4000 RTP/AVP 0\r\na=ptime:20"

func TestParse(t *testing.T) {
	want := []Section{
		{[]string{"video", "5000", "RTP/AVP", "96"}, "IN IP4 192.0.2.9", "inactive", nil},
		{[]string{"audio", "4000", "RTP/AVP", "0"}, "IN IP4 192.0.2.1", "sendonly", []string{"a=ptime:20"}},
	}
	if _, got, err := Parse([]byte(twoStreams)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}

	for _, body := range []string{"", "hello", "v=0" + strings.Repeat("\nm=audio", maxMedia+1)} {
		if _, _, err := Parse([]byte(body)); err == nil {
			t.Errorf("%q was accepted", body)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(twoStreams)
	f.Fuzz(func(t *testing.T, body string) {
		_, media, err := Parse([]byte(body))
		if err == nil && len(media) < strings.Count(body, "\nm=") {
			t.Errorf("%q has only %d sections", body, len(media))
		}
	})
}

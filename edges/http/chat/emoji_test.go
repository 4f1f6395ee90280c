package chat

import (
	"encoding/json"
	"testing"
)

func TestEmojiList(t *testing.T) {
	var groups [][][3]string
	if err := json.Unmarshal([]byte(body(t, serve(t, rig(t), Root+version()+"/"+emojiFile, nil))), &groups); err != nil {
		t.Fatal(err)
	}
	names := map[string]string{}
	for i, g := range groups {
		if len(g) < 50 {
			t.Errorf("group %q has %d emoji", emojiGroups[i], len(g))
		}
		for _, e := range g {
			names[e[0]] = e[1]
		}
	}
	for emoji, want := range map[string]string{"\u2764\ufe0f": "red heart", "\u2764": "", "👍": "thumbs up", "👍🏽": "thumbs up: medium skin tone", "🇨🇭": "flag: Switzerland"} {
		if names[emoji] != want {
			t.Errorf("%+q is named %q, want %q", emoji, names[emoji], want)
		}
	}
	t.Logf("%d emoji, %d bytes compressed", len(names), len(generated[emojiFile]().packed()))
}

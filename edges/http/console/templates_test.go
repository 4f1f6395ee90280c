package console

import "testing"

func TestEveryPageParses(t *testing.T) {
	if len(templates()) == 0 {
		t.Fatal("there are no pages")
	}
	for page, parse := range templates() {
		if _, err := parse(); err != nil {
			t.Errorf("%s: %v", page, err)
		}
	}
}

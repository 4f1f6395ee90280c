package scenarios_test

import (
	"testing"

	"muster/feature/filetransfer/files"
	"muster/feature/filetransfer/files/state"
	"muster/internal/fault"
	"muster/internal/storage/fileid"
	"muster/log"
)

func TestThumbnailFollowsItsPicture(t *testing.T) {
	const picture, thumbnail = "picturepicturepicturepicturepict", "smallsmallsmallsmallsmallsmallsm"
	for name, c := range map[string]struct {
		owner  string
		change *log.Entry
		served bool
	}{
		"unchanged":     {aliceJID, nil, true},
		"deleted":       {aliceJID, state.RemoveEntry(picture), false},
		"withdrawn":     {aliceJID, state.WithdrawEntry(picture), false},
		"retracted":     {aliceJID, state.RetractEntry(picture), false},
		"another owner": {bobJID, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			withColleagues(t, func(w *world, _ *client) {
				put := func(id, owner, name string) {
					w.must(state.PutEntry(state.File{ID: id, Owner: owner, Name: name, Size: 1, Digest: make([]byte, 32), Copy: id, Object: id}))
				}
				put(picture, c.owner, "photo.jpg")
				put(thumbnail, aliceJID, "thumbnail-of-"+fileid.Public(picture)+".jpg")
				if c.change != nil {
					w.must(c.change)
				}

				for _, f := range w.features {
					if f, ok := f.(*files.Feature); ok {
						if _, err := f.Find(w.t.Context(), thumbnail); fault.Is(err, fault.NotFound) == c.served { // there is no bucket for its content
							t.Errorf("the download's result is %v", err)
						}
					}
				}
			})
		})
	}
}

package files

import (
	"regexp"

	"muster/feature/filetransfer/files/state"
)

// The web chat uploads a picture's thumbnail (XEP-0264) as a file of its own, whose name has the picture's public ID. The
// thumbnail is served only while the picture is, and is deleted after it.

var thumbnailName = regexp.MustCompile(`^thumbnail-of-([a-z2-7]{12})\.(?:jpg|png)$`)

// pictureOf returns the picture of a thumbnail; the zero File if it no longer exists, or has another owner.
func (f *Feature) pictureOf(file state.File) (picture state.File, isThumbnail bool) {
	name := thumbnailName.FindStringSubmatch(file.Name)
	if name == nil {
		return state.File{}, false
	}

	if picture, found := f.lookup(name[1]); found && picture.Owner == file.Owner {
		return picture, true
	}
	return state.File{}, true
}

// lostItsPicture reports whether a file is the thumbnail of a picture that has expired or was deleted.
func (f *Feature) lostItsPicture(file state.File) bool {
	picture, isThumbnail := f.pictureOf(file)
	return isThumbnail && (picture.ID == "" || picture.Orphan)
}

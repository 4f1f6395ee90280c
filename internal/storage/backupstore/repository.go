package backupstore

import (
	"context"
	"crypto/rand"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

// RepositoryDir is the directory, next to the backups, with the repository's ID and its catalog of full backups.
//
// Both consist of empty objects that are never rewritten. No store offers a lock or compare-and-swap, and this way
// concurrent writers lose nothing, one listing reads everything, and expiry needs no free space.
const RepositoryDir = "muster-repository"

const idDir = RepositoryDir + "/id"

func isHex(text string) bool { return strings.Trim(text, "0123456789abcdef") == "" }

func putEmpty(ctx context.Context, s Store, name string) error {
	return s.Put(ctx, name, 0, strings.NewReader(""))
}

// RepositoryIDs returns the IDs at a location, or none if it is not a repository. There are several if nodes created it
// at the same time; all then use the first.
func RepositoryIDs(ctx context.Context, s Store) (ids []string, err error) {
	err = s.List(ctx, idDir, false, func(o Object) {
		if id := path.Base(o.Name); len(id) == IDSize && isHex(id) {
			ids = append(ids, id)
		}
	})
	slices.Sort(ids)
	return ids, err
}

// CreateRepository gives a location a new ID. It sorts after earlier ones.
func CreateRepository(ctx context.Context, s Store) (id string, err error) {
	var random [10]byte
	rand.Read(random[:])
	id = fmt.Sprintf("%012x%x", time.Now().UnixMilli(), random)
	return id, putEmpty(ctx, s, idDir+"/"+id)
}

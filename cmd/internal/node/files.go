package node

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"net"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/feature/files"
	"muster/internal/fault"
)

const (
	filesDir    = "files" // below the data folder
	filesStream = "files" // of the mesh
)

// openFiles gives the feature of files its folder and the way to the other nodes.
func (n *Node) openFiles() error {
	key, err := hkdf.Key(sha256.New, n.identity.ClusterKey, nil, "muster files", 32)
	if err != nil {
		return fault.Wrap(err, fault.Internal, "node.open", "files")
	}
	for _, f := range n.o.Features {
		if k, ok := f.(*files.Feature); ok {
			k.Use(files.Means{
				FS:  vfs.Root(n.o.FS), // a file that meets a full disk is refused: the reserve is not for it
				Dir: n.o.FS.PathJoin(n.o.Config.Data, filesDir),
				// As much as the disk's guard wants to see free before it calls the disk's room plenty.
				Spare:  func() int64 { return n.reserveBytes() / 2 * 5 },
				Key:    key,
				Dial:   func(ctx context.Context, node uint32) (net.Conn, error) { return n.mesh.Dial(ctx, node, filesStream) },
				Listen: func() files.Listener { return n.mesh.Listen(filesStream) },

				Secrets: vault{n},
			})
		}
	}
	return nil
}

// drainFiles moves a node's file replicas to other nodes before its removal.
func (n *Node) drainFiles(ctx context.Context, node uint32, acceptLoss bool) error {
	for _, f := range n.o.Features {
		if k, ok := f.(*files.Feature); ok {
			return k.Drain(ctx, node, acceptLoss)
		}
	}
	return nil
}

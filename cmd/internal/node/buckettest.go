package node

import (
	"context"
	"crypto/rand"

	"muster/feature/files"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/bucket"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/operation"
)

// bucketTestOperation is the console's "Test connection" for file storage. Unlike file.test it accepts
// unsaved values, and leaves the connection and the alarm of the bucket in use untouched.
func (n *Node) bucketTestOperation() operation.Operation {
	o := operation.Custom("file.test-bucket", operation.Administrator, "Test an S3 bucket with unsaved settings.", n.testBucket)
	o.Changes = true
	return o
}

func (n *Node) testBucket(ctx context.Context, _ *struct{}) (*files.Tested, error) {
	setting := func(name string) string {
		value, unsaved := draft.Settings(ctx)[name]
		if !unsaved {
			value, _, _ = config.Effective(n.machine, name, 0)
		}
		return value
	}
	place := bucket.Place{Address: setting("files.bucket"), Region: setting("files.bucket_region"), Key: setting("files.bucket_key"), Authorities: setting("files.bucket_authorities")}
	if place.Address == "" {
		return nil, fault.New(fault.NotAcceptable, "file.test-bucket", "", "there is no bucket to test; enter its URL")
	}
	var err error
	if place.Secret, err = draft.Secret(ctx, "files.bucket", vault{n}.Open); err != nil {
		return nil, err
	}
	b, err := bucket.Open(place)
	if err != nil {
		return nil, err
	}
	defer b.Close()
	info, _ := cluster.Get(n.machine)
	out := &files.Tested{Steps: []files.Step{}}
	out.Failed = b.Try(ctx, info.ID+"/test-"+rand.Text(), func(step string, err error) error {
		result := "done"
		if err != nil {
			if result = "FAILED: " + fault.Public(err); fault.CodeOf(err) == fault.Internal {
				result = "FAILED: " + err.Error()
			}
		}
		out.Steps = append(out.Steps, files.Step{Of: "bucket", Step: step, Result: result})
		return err
	}) != nil
	return out, nil
}

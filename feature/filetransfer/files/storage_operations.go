package files

import (
	"context"
	"errors"

	"muster/feature/filetransfer/files/state"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/storage/fileid"
	"muster/router/secret"
)

// What administrators do about the places outside the cluster where files go: the bucket, and the file server for copies.

const (
	theBucket = "bucket"
	theCopies = "copies"
)

// Outside names one of these places.
type Outside struct {
	Of string `json:"of" label:"Storage system" arg:"" optional:"" enum:"bucket,copies" help:"Test only the S3 bucket (bucket) or the SFTP server (copies)."`
}

// Tested is what came of a test.
type Tested struct {
	operation.Sentence
	operation.Verdict
	Steps []Step `json:"steps"`
}

// Step is one step of a test.
type Step struct {
	Of     string `json:"of"`
	Step   string `json:"step"`
	Result string `json:"result"`
}

func (f *Feature) opTest(ctx context.Context, in *Outside) (*Tested, error) {
	live := f.r.Live()
	out := &Tested{Steps: []Step{}}
	tried, failed := 0, 0
	for _, one := range []struct {
		of   string
		set  bool
		test func(ctx context.Context, did func(step string, err error) error) error
	}{
		{theBucket, live.String(bucketAt) != "", f.tryBucket},
		{theCopies, live.String(state.CopyTo) != "", f.tryOutside},
	} {
		if !one.set || in.Of != "" && in.Of != one.of {
			continue
		}
		tried++
		if one.test(ctx, func(step string, err error) error { return out.did(one.of, step, err) }) != nil {
			failed++
		}
	}
	switch {
	case tried == 0:
		return nil, fault.New(fault.NotFound, "file.test", in.Of, "nothing to test: set files.bucket (S3) or files.copies (SFTP) first")
	case failed > 0:
		out.Failed = true
		out.Text = textFilesTestFailed.Text()
	default:
		out.Text = textFilesTestPassed.Text()
	}
	if failed == 0 && in.Of != theCopies && live.String(bucketAt) != "" && !f.inBucket() {
		out.Text += " To store new uploads there, set files.storage to the bucket."
	}
	return out, nil
}

func (t *Tested) did(of, step string, err error) error {
	result := "done"
	if err != nil {
		result = "FAILED: " + words(err)
	}
	t.Steps = append(t.Steps, Step{of, step, result})
	return err
}

// words are those of a fault for its administrator, or of another error.
func words(err error) string {
	if f := (*fault.Error)(nil); errors.As(err, &f) {
		return fault.Public(err)
	}
	return err.Error()
}

// redacted removes download keys from the text of an error that the status of outside systems will show. Its class is preserved.
func redacted(err error) error {
	if err == nil {
		return nil
	}
	return &fault.Error{Code: fault.Unavailable, Op: "file.storage", Text: fileid.Redact(words(err)), Err: err}
}

// Done says what was done.
type Done struct {
	operation.Sentence
}

// secretOf is where a sealed secret stands among the cluster's secrets.
func secretOf(of string) string { return "files." + of }

var storageSecrets = secret.Declare(secret.Declaration{
	Secrets: []secret.Secret{
		{Key: "bucket", Name: secretOf(theBucket), Of: theBucket, About: "S3 secret access key for uploaded files"},
		{Key: "copies", Name: secretOf(theCopies), Of: theCopies, About: "SFTP password for copies of uploaded files"},
	},
	OfLabel: "Storage system",
	Field:   "secret", FieldLabel: "Secret access key or SFTP password", FieldHelp: "Secret access key or password.",
	Set: secret.Action{Operation: "file.secret", Help: "Set the S3 secret access key or the SFTP password for file storage.",
		OfHelp: "Secret to set: bucket (S3 secret access key) or copies (SFTP password, if the server accepts no public key).",
		Done:   textFilesSecretSaved.Text()},
	Delete: secret.Action{Operation: "file.forget", Help: "Delete the stored S3 secret access key or SFTP password for file storage.",
		OfHelp: "Secret to delete: bucket (S3 secret access key) or copies (SFTP password).",
		Done:   textFilesSecretDeleted.Text()},
})

func (f *Feature) secretOwner(of string) secret.Owner {
	system := f.bucket.system
	if of == theCopies {
		system = f.outside.system
	}
	return secret.Owner{Router: f.r, After: func() { system.Resume() }}
}

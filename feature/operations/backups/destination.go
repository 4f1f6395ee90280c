package backups

import (
	"context"
	"crypto/ed25519"
	"errors"
	"io"
	"strings"
	"time"

	"muster/fsm/config"
	"muster/internal/admin/backupsapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/internal/storage/fileserver"
	"muster/router/secret"
)

var (
	setDestination = config.String("backup.destination", "", checkDestination, config.Cluster,
		"Remote location for stored backups: https://HOST/BUCKET/PREFIX for S3, or sftp://USER@HOST/DIRECTORY. One node writes the daily backup there. Empty: each node uses backup.folder.")
	setS3Key = config.String("backup.s3_key", "", checkWord, config.Cluster,
		"Access key ID for an S3 backup destination. Set its secret with muster secret set backup.")
	setS3Region = config.String("backup.s3_region", "", checkWord, config.Cluster,
		"Region of an S3 backup destination, such as eu-central-1. Empty: detected automatically.")
	setS3CA = config.Certificates("backup.s3_authorities",
		"CA certificates (PEM) for verifying an S3 backup destination. Empty: use tls.trusted_cas and the system's CAs.")
	setHostKey = config.String("backup.sftp_host_key", "", checkHostKeys, config.Cluster,
		"Host keys of an SFTP backup destination, one per line, as ssh-keyscan prints them. Empty: refuse to connect; muster test backup shows the server's key.").Items("\n")
)

// destinationSecret is the name of the S3 secret access key or SFTP password among the cluster's secrets.
const destinationSecret = "backup.destination"

// checkDestination uses no library, because nodes of different releases must agree on the result.
func checkDestination(text string) error {
	scheme, rest, _ := strings.Cut(text, "://")
	authority, dir, _ := strings.Cut(rest, "/")
	user, host, hasUser := strings.Cut(authority, "@")
	switch {
	case text == "":
		return nil
	case hasUser && strings.Contains(user, ":"), strings.Contains(dir, "@"):
		return errors.New("must not contain a password; set it with muster backup secret")
	case strings.Trim(dir, "/.~") == "", strings.ContainsAny(text, "?#%\\"), strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r == 0x7f }):
	case scheme == "sftp" && user != "" && host != "", (scheme == "https" || scheme == "http") && !hasUser && authority != "":
		return nil
	}
	return errors.New("must be https://HOST/BUCKET/PREFIX for S3 (the prefix is optional) or sftp://USER@HOST/DIRECTORY")
}

func checkWord(text string) error {
	if strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r >= 0x7f || r == '/' }) {
		return errors.New("must be one word of ASCII characters")
	}
	return nil
}

func checkHostKeys(text string) error {
	_, err := fileserver.ParseKeys(text)
	return err
}

func (f *Feature) destination() string { return f.r.Live().String(setDestination) }

func (f *Feature) destinationConfig() outside.Config {
	if f.destination() == "" || f.host == nil {
		return outside.Config{}
	}
	live := f.r.Live()
	secret, _ := f.vault.Open(destinationSecret) // store reports the error
	return outside.Config{Servers: []string{f.destination()}, Credentials: live.String(setS3Key) + "\x00" + live.String(setS3Region) + "\x00" + secret}
}

func (f *Feature) directory() backupstore.Directory {
	return backupstore.Directory{Path: f.folder(), Spare: f.host.Spare()}
}

// store opens the place to which this node writes backups. The caller closes it.
func (f *Feature) store() (backupstore.Store, error) {
	url := f.destination()
	if url == "" {
		return f.directory(), nil
	}
	secret, err := f.vault.Open(destinationSecret)
	if err != nil {
		return nil, err
	}
	live := f.r.Live()
	store, err := backupstore.Open(backupstore.Remote{URL: url, Secret: secret, Hub: f.hub, Protected: f.guarded(),
		AccessKey: live.String(setS3Key), Region: live.String(setS3Region), CA: live.String(setS3CA),
		HostKeys: live.String(setHostKey), HostKeySetting: "backup.sftp_host_key", Key: ed25519.NewKeyFromSeed(f.host.SFTPKeySeed())})
	if err != nil {
		return nil, err
	}
	return backupstore.Tracked(store, f.system), nil
}

// opened is a stored backup that is being read.
type opened struct {
	io.ReadCloser
	store backupstore.Store
	size  int64
}

// Close implements io.Closer.
func (o *opened) Close() error {
	defer o.store.Close()
	return o.ReadCloser.Close()
}

// open opens a backup in this node's directory or, failing that, at the destination.
func (f *Feature) open(ctx context.Context, name string) (*opened, error) {
	if !backupfile.Valid(name) {
		return nil, fault.New(fault.NotFound, "backup.open", name, "there is no backup "+name)
	}
	var store backupstore.Store = f.directory()
	r, size, err := store.Get(ctx, name)
	if fault.Is(err, fault.NotFound) && f.destination() != "" {
		if store, err = f.store(); err != nil {
			return nil, err
		}
		r, size, err = store.Get(ctx, name)
	}
	if err != nil {
		store.Close()
		return nil, err
	}
	return &opened{r, store, size}, nil
}

var destinationCredential = secret.Declare(secret.Declaration{
	Secrets: []secret.Secret{{Key: "backup", Name: destinationSecret, About: "S3 secret access key or SFTP password of the backup destination"}},
	Field:   "secret", FieldLabel: "Secret", FieldHelp: "S3 secret access key, or SFTP password.",
	Set: secret.Action{Operation: "backup.secret", Help: "Set the S3 secret access key or SFTP password of the remote backup destination.",
		Done: "The secret is stored. Check it with muster test backup."},
	Delete: secret.Action{Operation: "backup.forget-secret", Help: "Delete the stored S3 secret access key or SFTP password of the remote backup destination.",
		Done: "The secret is deleted."},
})

func (f *Feature) destinationOwner(string) secret.Owner {
	return secret.Owner{
		Router: f.r,
		Check: func(string) error {
			if f.host == nil {
				return errNoFolder
			}
			return nil
		},
		After: func() {
			f.system.Resume()
			f.wakeSchedule.Send()
			f.listing.invalidate()
		},
	}
}

// testTime bounds a test of the destination: operations must answer within half a minute.
const testTime = 20 * time.Second

// test lists the store, then writes, reads and deletes a small file.
func (f *Feature) test(ctx context.Context, _ *operation.None) (*backupsapi.Done, error) {
	if f.host == nil {
		return nil, errNoFolder
	}
	ctx, cancel := context.WithTimeout(outside.AsTest(ctx), testTime)
	defer cancel()
	store, err := f.store()
	if err != nil {
		return nil, err
	}
	defer store.Close()
	failed := func(step string, err error) (*backupsapi.Done, error) {
		return nil, &fault.Error{Code: fault.Unavailable, Op: "backup.test", Subject: store.String(), Text: "cannot " + step + " " + store.String() + ": " + fault.Explain(err), Err: err}
	}
	if _, err := backupstore.Backups(ctx, store); err != nil {
		return failed("list", err)
	}
	if _, err := f.identify(ctx, store); err != nil {
		return nil, err
	}
	if f.guarded() {
		return &backupsapi.Done{Text: "This node can list " + store.String() + ". The write test was skipped because the restore is not confirmed." + f.privateTmpWarning()}, nil
	}
	name, content := "muster-test-"+f.node()+".txt", "Muster backup destination test\n"
	if err := store.Put(ctx, name, int64(len(content)), strings.NewReader(content)); err != nil {
		return failed("write to", err)
	}
	r, _, err := store.Get(ctx, name)
	if err == nil {
		_, err = io.CopyN(io.Discard, r, int64(len(content)))
		r.Close()
	}
	if err != nil {
		return failed("read from", err)
	}
	if err := store.Delete(ctx, name); errors.Is(err, backupstore.ErrLocked) {
		return &backupsapi.Done{Text: "This node can list, write and read files in " + store.String() + ". Objects there are locked, so backups are deleted when their lock ends."}, nil
	} else if err != nil {
		return failed("delete from", err)
	}
	return &backupsapi.Done{Text: "This node can list, write, read and delete files in " + store.String() + "." + f.privateTmpWarning()}, nil
}

package main

import (
	"os"
	"path"
	"strings"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/replication/backup"
	"muster/replication/pki"
)

// backupSource is the backup that verify and restore read, with the credentials for a remote one.
type backupSource struct {
	File  string  `arg:"" help:"Backup file, or - for standard input. For a directory, S3 URL or SFTP URL, the latest backup there is used, with its archived log; append /NAME to choose another."`
	Until *string `placeholder:"TIME" help:"Point-in-time restore: replay the archived log up to this second, such as 2027-03-05T14:29:59 (local time unless it has an offset), or latest."`
	backupAccess
}

// backupAccess holds the flags that open a backup and its location.
type backupAccess struct {
	passphraseFlag

	S3Key        string `name:"s3-key" placeholder:"ID" help:"S3 access key ID."`
	S3Region     string `name:"s3-region" placeholder:"REGION" help:"S3 region (default: ask the server)."`
	S3CAFile     string `name:"s3-ca-file" type:"path" placeholder:"FILE" help:"CA certificates (PEM) for verifying the S3 server (default: the system trust store)."`
	SFTPHostKey  string `name:"sftp-host-key" placeholder:"KEY" help:"Host key of the SFTP server, as ssh-keyscan prints it."`
	SFTPIdentity string `name:"sftp-identity" type:"path" placeholder:"FILE" help:"Unencrypted SSH private key for the SFTP login."`
	SecretFile   string `type:"path" placeholder:"FILE" help:"File whose first line is the S3 secret access key or SFTP password (default: $$MUSTER_BACKUP_SECRET, else a prompt)."`
}

// read opens the backup, obtains its passphrase and calls fn.
func (s *backupSource) read(a *app, fn func(backup.Input, pki.Secret) error) error {
	until, err := s.moment()
	if err != nil {
		return err
	}
	store, name, err := s.store(a)
	if err != nil {
		return err
	}
	var in backup.Input
	replay := backup.NoReplay
	if store == nil {
		in, err = a.backupInput(s.File)
	} else {
		defer store.Close()
		if name == "" {
			replay = backup.ReplayIfContinued
			name, err = backupstore.Choose(a.ctx, store, until)
		}
	}
	if err != nil {
		return err
	}
	passphrase, older, err := a.passphrase(s.PassphraseFile, false)
	if err != nil {
		return err
	}
	if store != nil {
		r, _, err := store.Get(a.ctx, name)
		if err != nil {
			return err
		}
		defer r.Close()
		in = backup.Input{Path: strings.TrimSuffix(store.String(), "/") + "/" + name, Stream: r, Store: store}
	}
	if s.Until != nil {
		replay = backup.ReplayRequired
	}
	in.LegacyPassphrase, in.Replay, in.Until = pki.Secret(older), replay, until
	return fn(in, pki.Secret(passphrase))
}

// store returns the store that the argument names, and the backup in it if it names one. It is nil for a local file.
func (s *backupSource) store(a *app) (_ backupstore.Store, name string, err error) {
	if !backupstore.IsURL(s.File) {
		if info, err := os.Stat(s.File); err == nil && info.IsDir() && s.File != pipe {
			return backupstore.Directory{Path: s.File}, "", nil
		}
		return nil, "", nil
	}
	r := backupstore.Remote{URL: s.File, AccessKey: s.S3Key, Region: s.S3Region, HostKeys: s.SFTPHostKey, HostKeySetting: "--sftp-host-key"}
	if dir, file := path.Split(s.File); backupfile.Valid(file) {
		r.URL, name = dir, file
	}
	if _, err := backupstore.Open(r); err != nil { // before any prompt
		return nil, "", err
	}
	if !strings.HasPrefix(strings.ToLower(r.URL), "sftp:") && s.S3Key == "" {
		return nil, "", fault.New(fault.BadRequest, "backup", "", "reading a backup from S3 requires --s3-key")
	}
	ca, err := readOptional(s.S3CAFile)
	if r.CA = string(ca); err == nil {
		r.Identity, err = readOptional(s.SFTPIdentity)
	}
	if err == nil {
		r.Secret, err = s.secret(a)
	}
	if err != nil {
		return nil, "", err
	}
	store, err := backupstore.Open(r)
	return store, name, err
}

func (s *backupSource) secret(a *app) (string, error) {
	if s.SecretFile != "" {
		secret, _, err := readSecretFile(s.SecretFile)
		if err != nil {
			return "", cannotRead(s.SecretFile, err)
		}
		return secret, nil
	}
	if secret := os.Getenv("MUSTER_BACKUP_SECRET"); secret != "" || s.SFTPIdentity != "" {
		return secret, nil
	}
	if f, ok := a.in.(*os.File); !ok || !isTerminal(f) {
		return "", fault.New(fault.BadRequest, "backup", "", "no credential for the backup destination: use --secret-file, MUSTER_BACKUP_SECRET or --sftp-identity")
	}
	return a.readSecret("S3 secret access key or SFTP password")
}

func readOptional(file string) ([]byte, error) {
	if file == "" {
		return nil, nil
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, cannotRead(file, err)
	}
	return content, nil
}

func cannotRead(file string, err error) error {
	return &fault.Error{Code: fault.NotFound, Op: "backup", Subject: file, Text: "cannot read " + file, Err: err}
}

package main

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"muster/internal/admin/backupsapi"
)

// askBackups stores the passphrase last, because that starts the schedule.
func (s *site) askBackups() error {
	location, err := s.required(question{
		text:  "Directory on remote storage that every node mounts, or https://HOST/BUCKET/PREFIX for S3, or sftp://USER@HOST/DIRECTORY",
		usual: cmp.Or(s.value("backup.destination"), s.value("backup.folder")),
		check: func(text string) error { return fits(backupSetting(text))(text) },
	})
	if err != nil {
		return err
	}

	settings, secrets := map[string]string{backupSetting(location): location}, map[string]string{}
	if backupSetting(location) == "backup.folder" {
		if s.value("backup.destination") != "" { // from an earlier run; it would take precedence
			settings["backup.destination"] = ""
		}
		err = s.giveBackupFolder(location)
	} else {
		err = s.askBackupLogin(location, settings, secrets)
	}
	if err != nil {
		return err
	}

	if err := s.try(settings, secrets, s.testBackups); err != nil {
		return err
	}
	return s.retry(s.askBackupPassphrase)
}

func backupSetting(location string) string {
	if strings.Contains(location, "://") {
		return "backup.destination"
	}
	return "backup.folder"
}

func (s *site) askBackupLogin(url string, settings, secrets map[string]string) (err error) {
	setting, text, secret := "backup.s3_key", "Access key ID", "Secret access key"
	if strings.HasPrefix(url, "sftp:") {
		setting, text, secret = "backup.sftp_host_key", "Host key of the server, as ssh-keyscan prints it", "SFTP password"
	}

	if settings[setting], err = s.required(question{text: text, usual: s.value(setting), check: fits(setting)}); err != nil {
		return err
	}
	secrets["backup"], err = s.required(question{text: secret, secret: true})
	return err
}

// giveBackupFolder hands an empty directory to the service user. It creates none, which would hide a missing mount.
func (s *site) giveBackupFolder(folder string) error {
	entries, err := os.ReadDir(folder)
	if os.IsNotExist(err) {
		return badAnswer(folder + " does not exist; mount the backup storage there first")
	}

	used := slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() != "lost+found" })
	if service := serviceUserOf(s.conf.Data); err == nil && !used && service.uid != 0 {
		_ = os.Chown(folder, service.uid, service.gid) // NFS may refuse it; the test that follows decides
	}
	return nil
}

func (s *site) testBackups() error {
	var done backupsapi.Done
	err := s.operate("backup.test", struct{}{}, &done)
	if err == nil {
		s.say("%s", done.Text)
	}
	return err
}

func (s *site) askBackupPassphrase() error {
	s.say("No backup can be restored without its passphrase. Store it outside the cluster.")
	passphrase, err := s.required(question{text: "Backup passphrase", secret: true})
	if err != nil {
		return err
	}
	again, err := s.required(question{text: "Repeat it", secret: true})
	if err != nil {
		return err
	}
	if again != passphrase {
		return badAnswer("the passphrases differ")
	}

	if err := s.operate("backup.passphrase", backupsapi.Written{Passphrase: passphrase}, new(backupsapi.Done)); err != nil {
		return err
	}
	s.say("Backups are scheduled. muster checklist shows when the first one is verified.")
	return nil
}

// joinBackups prepares and tests a new node's access to the cluster's backup location.
func (s *site) joinBackups() error {
	if s.value("backup.daily") == "" {
		return nil
	}

	if folder := s.value("backup.folder"); folder != "" && s.value("backup.destination") == "" {
		if err := s.giveBackupFolder(folder); err != nil {
			return err
		}
	}
	return s.testBackups()
}

package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/alecthomas/kong"

	"muster/internal/fault"
	"muster/replication/pki"
)

// writesData marks the offline commands that create files in the data directory.
type writesData interface{ writesData() }

func (*clusterInitCmd) writesData()     {}
func (*clusterRecoverCmd) writesData()  {}
func (*clusterRefillCmd) writesData()   {}
func (*clusterRenumberCmd) writesData() {}
func (*nodeJoinCmd) writesData()        {}
func (*restoreCmd) writesData()         {}

// asService runs a command and hands what it wrote as root to the service user. It does so after a failure too,
// because merely opening a store creates files.
func (a *app) asService(cmd *kong.Context, run func() error) error {
	if _, ok := cmd.Selected().Target.Addr().Interface().(writesData); !ok {
		return run()
	}
	service := serviceUserOf(a.data)
	return cmp.Or(run(), service.give())
}

// serviceUser is the account that musterd runs as.
type serviceUser struct {
	uid, gid int      // uid 0: ownership stays as it is
	data     string   // the data directory
	missing  []string // its parents that did not exist before the command
}

// serviceUserOf finds the service user before a command run as root changes a data directory: the owner of the
// directory or of its closest parent that root does not own, otherwise the user that the packages create.
func serviceUserOf(data string) serviceUser {
	data, err := filepath.Abs(data)
	if err != nil || os.Geteuid() != 0 {
		return serviceUser{}
	}
	s := serviceUser{data: data}
	for dir := data; s.uid == 0 && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil {
			s.uid, s.gid = ownerIDs(info)
		} else if dir != data {
			s.missing = append(s.missing, dir)
		}
	}
	if u, err := user.Lookup(serviceName); s.uid == 0 && err == nil {
		s.uid, _ = strconv.Atoi(u.Uid) // numeric on every supported system
		s.gid, _ = strconv.Atoi(u.Gid)
	}
	return s
}

func ownerIDs(info fs.FileInfo) (uid, gid int) {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(st.Uid), int(st.Gid)
	}
	return 0, 0
}

// give makes the service user the owner of the data directory and of more files.
func (s serviceUser) give(more ...string) error {
	if s.uid == 0 {
		return nil
	}
	err := s.giveData()
	for _, dir := range s.missing {
		err = cmp.Or(err, ignoreMissing(os.Chmod(dir, 0o755)))
	}
	for _, path := range more {
		err = cmp.Or(err, ignoreMissing(os.Lchown(path, s.uid, s.gid)))
	}
	if err != nil {
		return &fault.Error{Code: fault.Forbidden, Op: "muster", Subject: s.data, Err: err,
			Text: fmt.Sprintf("cannot make the service user the owner of %s, so musterd may fail to start; run chown -R %d:%d on it", s.data, s.uid, s.gid)}
	}
	return nil
}

// giveData changes the owner of root's files. Symbolic links cannot lead it out of the data directory.
func (s serviceUser) giveData() error {
	root, err := os.OpenRoot(s.data)
	if err != nil {
		return ignoreMissing(err)
	}
	defer root.Close()

	give := func(path string) error {
		info, err := root.Lstat(path)
		if err == nil {
			if uid, _ := ownerIDs(info); uid == 0 {
				err = root.Lchown(path, s.uid, s.gid)
			}
		}
		return ignoreMissing(err) // a running node deletes files
	}

	err = fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || path == pki.FileIdentity {
			return ignoreMissing(err)
		}
		return give(path)
	})
	if err != nil {
		return err
	}

	// A service that waits for its cluster starts as soon as it can read this file.
	return give(pki.FileIdentity)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// canAccess reports whether the service user can read a file or enter a directory; for a missing one, its closest parent.
// A process of that user tries it, so that groups, ACLs and parent directories count.
func (s serviceUser) canAccess(path string) bool {
	if s.uid == 0 {
		return true
	}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return s.canAccess(filepath.Dir(path))
	}
	credential := &syscall.Credential{Uid: uint32(s.uid), Gid: uint32(s.gid)}
	if u, err := user.LookupId(strconv.Itoa(s.uid)); err == nil {
		groups, _ := u.GroupIds() // without them the check is only stricter
		for _, group := range groups {
			if id, err := strconv.ParseUint(group, 10, 32); err == nil {
				credential.Groups = append(credential.Groups, uint32(id))
			}
		}
	}
	probe := exec.Command("/bin/sh", "-c", `if [ -d "$1" ]; then cd "$1"; else : <"$1"; fi`, "sh", path)
	probe.Dir, probe.Env, probe.SysProcAttr = "/", []string{}, &syscall.SysProcAttr{Credential: credential}
	return probe.Run() == nil
}

func (s serviceUser) noAccess(path string) error {
	return fault.New(fault.Forbidden, "setup", path, fmt.Sprintf(
		"the service user (UID %d) cannot read %s, so musterd would not start: give that user access to it and its directories, and run muster setup again", s.uid, path))
}

// mkdirPublic creates a directory and its parents so that every user can read them, whatever the umask.
func mkdirPublic(dir string) error {
	if _, err := os.Stat(dir); err == nil || dir == filepath.Dir(dir) {
		return err
	}
	return cmp.Or(mkdirPublic(filepath.Dir(dir)), os.Mkdir(dir, 0o755), os.Chmod(dir, 0o755))
}

package console

import (
	"context"
	"errors"
	"io"
	"mime"
	nethttp "net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/internal/admin/backupsapi"
	"muster/internal/fault"
	"muster/internal/format/timetext"
	"muster/internal/storage/backupfile"
	"muster/router/secret"
)

// Backups are kept in folders of the nodes, and checked there.
type Backups interface {
	// Folders asks all nodes for theirs.
	Folders(ctx context.Context) []backupfile.Folder
	// Check has a node begin to check a backup that it keeps; without a passphrase, with that of daily backups.
	Check(ctx context.Context, node, name, passphrase string) error
	// CheckHanded checks a backup that comes from r and is not kept. It returns when it needs no more of r.
	CheckHanded(ctx context.Context, name string, r io.Reader, passphrase string) (done <-chan struct{}, err error)
	// Kept opens a backup in this node's directory or at the destination, and returns its size.
	Kept(ctx context.Context, name string) (io.ReadCloser, int64, error)
	HasPassphrase() bool
}

type backupsPage struct {
	Node        string // that serves the page
	Folders     []backupfile.Folder
	All         []backupfile.File
	Passphrase  bool // daily backups have one
	Daily, Keep string
	FullDays    string
	Retention   string // "": backup.keep applies
	Restored    bool   // the restore awaits confirmation
}

func showBackups(q *request) error {
	page := backupsPage{Node: q.c.o.Node, Folders: q.c.o.Backups.Folders(q.Context()), Passphrase: q.c.o.Backups.HasPassphrase()}
	page.Restored = restore.Pending(q.c.o.State)
	if i := slices.IndexFunc(page.Folders, func(f backupfile.Folder) bool { return f.Node == q.c.o.Node }); i > 0 {
		page.Folders[0], page.Folders[i] = page.Folders[i], page.Folders[0] // shared backups link to this node, which offers the download
	}
	page.All = backupfile.Latest(page.Folders)
	page.Daily, _, _ = config.Effective(q.c.o.State, "backup.daily", 0)
	page.Keep, _, _ = config.Effective(q.c.o.State, "backup.keep", 0)
	page.FullDays, _, _ = config.Effective(q.c.o.State, "backup.full_days", 0)
	if len(page.Folders) > 0 && page.Folders[0].Keep == 0 {
		page.Retention = config.Display("backup.retention", page.Folders[0].Retention.String())
	}
	return q.page("backups", page)
}

// makeBackup writes an encrypted backup to the browser.
func makeBackup(q *request) error {
	passphrase := q.PostFormValue("passphrase")
	if passphrase != q.PostFormValue("again") {
		return q.again(showBackups, fault.New(fault.BadRequest, "backup.create", "", q.texts.say("backup.differ")))
	}
	info, _ := cluster.Get(q.c.o.State)
	q.w.Header().Set("Content-Disposition", `attachment; filename="`+backupfile.Name(info.Name, q.c.now())+`"`)
	file := http.NewDownload(q.w)
	_, err := execute(q, adminapi.OpBackupCreate, adminapi.CreateBackup{To: file, Body: adminapi.BackupRequest{Passphrase: passphrase, NoMessages: q.PostFormValue("messages") == "", Files: new(q.PostFormValue("files") != "")}})
	if file.Finish(err) != nil {
		return q.again(showBackups, err)
	}
	return nil
}

// writeBackup has this node write a backup into its folder.
func writeBackup(q *request) error {
	if _, err := query(q, backupsapi.OpWrite); err != nil {
		return q.again(showBackups, err)
	}
	return q.done(Root+"backups", "backup.begun", q.c.o.Node)
}

// confirmRestore confirms that this restored cluster replaces the original.
func confirmRestore(q *request) error {
	if _, err := query(q, backupsapi.OpConfirmRestore); err != nil {
		return q.again(showBackups, err)
	}
	return q.done(Root+"backups", "backup.confirmed")
}

// setDaily says when nodes write backups, and with which passphrase.
func setDaily(q *request) error {
	daily, passphrase := q.PostFormValue("daily"), q.PostFormValue("secret")
	if q.PostFormValue("stop") != "" {
		daily = ""
	}
	err := q.setDaily(daily, passphrase)
	if err != nil {
		return q.again(showBackups, err)
	}
	if daily == "" {
		return q.done(Root+"backups", "backup.stopped")
	}
	return q.done(Root+"backups", "backup.scheduled", daily)
}

func (q *request) setDaily(daily, passphrase string) error {
	switch {
	case passphrase != q.PostFormValue("secretagain"):
		return fault.New(fault.BadRequest, "backup.daily", "", q.texts.say("backup.differ"))
	case daily != "" && passphrase == "" && !q.c.o.Backups.HasPassphrase():
		return fault.New(fault.BadRequest, "backup.daily", "", q.texts.say("backup.needs"))
	}

	changes, err := q.scheduleChanges(daily)
	if err != nil {
		return err
	}

	return q.c.o.Executor.Atomically(q.Context(), func(ctx context.Context) error {
		if passphrase != "" { // first, because it brings a default schedule
			if err := secret.All()["backup_passphrase"].Store(ctx, q.c.o.Executor, passphrase); err != nil {
				return q.refuseField("secret", q.texts.say("backup.passphrase"), err)
			}
		}

		for _, c := range changes {
			if err := q.setSetting(ctx, c.setting, c.value, ""); err != nil {
				return q.refuseField(c.field, q.texts.say(c.label), err)
			}
		}
		return nil
	})
}

// scheduleField is a field of the form of daily backups.
type scheduleField struct{ field, label, setting, value string }

// scheduleChanges returns the fields that were edited. With an empty time, the schedule ends and nothing else changes.
func (q *request) scheduleChanges(daily string) (changes []scheduleField, err error) {
	for _, f := range []scheduleField{
		{"retention", "backup.retention", "backup.retention", q.PostFormValue("retention")},
		{"keep", "backup.keep", "backup.keep", q.PostFormValue("keep")},
		{"days", "backup.days", "backup.full_days", q.PostFormValue("days")},
		{"daily", "backup.at", "backup.daily", daily},
	} {
		have, source, _ := config.Effective(q.c.o.State, f.setting, 0)
		shown := config.Display(f.setting, have)
		if f.field == "retention" && source == "default" && q.PostFormValue("keep") != "" {
			shown = "" // the default period must be set explicitly to take precedence over backup.keep
		}

		value, conflict := q.edit(f.field, shown)
		switch {
		case daily == "" && f.field == "daily" && shown != "":
			changes = append(changes, f)
		case daily == "" || value == "" || value == shown:
		case conflict:
			return nil, q.conflict(q.texts.say(f.label))
		default:
			changes = append(changes, f)
		}
	}
	return changes, nil
}

// handBackup is the route of files that are handed over for their check; they may be as large as a backup is.
const handBackup = "POST " + Root + "backups/hand"

// Limits of what comes with such a file.
const (
	maxPassphrase = 1 << 10         // bytes
	handPause     = 2 * time.Minute // for which the browser may send nothing
)

// checkHanded checks a file while it arrives. It is not kept.
func checkHanded(q *request) error {
	name, err := q.hand()
	if err != nil {
		return q.again(showBackups, err)
	}
	all := backupfile.Latest(q.c.o.Backups.Folders(q.Context()))
	i := slices.IndexFunc(all, func(f backupfile.File) bool { return f.Handed && f.Name == name && f.Node == q.c.o.Node })
	if i < 0 {
		return q.leave(Root + "backups")
	}
	return q.leave(backupURL(all[i]))
}

func (q *request) hand() (name string, err error) {
	parts, err := q.MultipartReader()
	if err != nil {
		return "", &fault.Error{Code: fault.BadRequest, Op: "backup.check", Text: q.texts.say("backup.nofile"), Err: err}
	}
	arriving := &arriving{rc: nethttp.NewResponseController(q.w)}
	passphrase := ""
	for {
		part, err := parts.NextPart()
		if errors.Is(err, io.EOF) {
			return "", fault.New(fault.BadRequest, "backup.check", "", q.texts.say("backup.nofile"))
		}
		if err != nil {
			return "", &fault.Error{Code: fault.BadRequest, Op: "backup.check", Text: q.texts.say("backup.broken"), Err: err}
		}
		switch {
		case part.FormName() == "passphrase": // it stands before the file in the form
			text, err := io.ReadAll(io.LimitReader(part, maxPassphrase))
			if err != nil {
				return "", &fault.Error{Code: fault.BadRequest, Op: "backup.check", Text: q.texts.say("backup.broken"), Err: err}
			}
			passphrase = string(text)
		case part.FormName() == "file" && part.FileName() != "":
			arriving.Reader = part
			_, err := execute(q, backupUpload, backupInput{name: part.FileName(), from: arriving, passphrase: passphrase})
			return part.FileName(), err
		}
	}
}

// arriving gives the browser time for as long as something comes.
type arriving struct {
	io.Reader
	rc   *nethttp.ResponseController
	said time.Time
}

// Read implements io.Reader.
func (a *arriving) Read(p []byte) (int, error) {
	if now := time.Now(); now.Sub(a.said) > time.Second {
		a.said = now
		_ = a.rc.SetReadDeadline(now.Add(handPause)) // without support the default stays
		_ = a.rc.SetWriteDeadline(now.Add(2 * handPause))
	}
	return a.Reader.Read(p)
}

// backupURL is the page of a backup. Files that were handed over may have one name, and differ by their time.
func backupURL(f backupfile.File) string {
	at := Root + "backups/" + url.PathEscape(f.Node) + "/" + url.PathEscape(f.Name)
	if f.Handed {
		at += "?handed=" + strconv.FormatInt(f.Written.UnixMilli(), 10)
	}
	return at
}

// BackupURL is the page of a backup.
func (v *view) BackupURL(f backupfile.File) string { return backupURL(f) }

// RestorableRange formats both ends of a range as muster restore --until accepts them.
func (v *view) RestorableRange(r *backupfile.Range) string {
	return timetext.Format(r.From.In(v.q.zone)) + " – " + timetext.Format(r.Until.In(v.q.zone))
}

type backupPage struct {
	backupfile.File
	Folder     backupfile.Folder
	Here       bool // it lies on the node that serves the page
	Passphrase bool // daily backups have one
	Part       int  // of the check, in percent
}

func showBackup(q *request) error {
	handed := q.FormValue("handed")
	for _, folder := range q.c.o.Backups.Folders(q.Context()) {
		for _, f := range folder.Backups {
			if f.Node == q.PathValue("node") && f.Name == q.PathValue("name") && f.Handed == (handed != "") && (!f.Handed || strconv.FormatInt(f.Written.UnixMilli(), 10) == handed) {
				page := backupPage{File: f, Folder: folder, Here: f.Node == q.c.o.Node && !f.Handed && !f.Partial, Passphrase: q.c.o.Backups.HasPassphrase()}
				if c := f.Check; c != nil && c.Total > 0 {
					page.Part = int(100 * c.Done / c.Total)
				}
				return q.page("backup", page)
			}
		}
	}
	return fault.New(fault.NotFound, "backup.show", q.PathValue("name"), q.texts.say("backup.gone"))
}

// checkBackup has the node that keeps a backup check it.
func checkBackup(q *request) error {
	if _, err := execute(q, backupStartCheck, backupInput{node: q.PathValue("node"), name: q.PathValue("name"), passphrase: q.PostFormValue("passphrase")}); err != nil {
		return q.again(showBackup, err)
	}
	return q.leave(q.URL.Path)
}

// sendBackup hands a backup of this node's folder to the browser.
func sendBackup(q *request) error {
	if q.PathValue("node") != q.c.o.Node {
		return notFound(q)
	}
	q.w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": q.PathValue("name")}))
	file := http.NewDownload(q.w)
	_, err := execute(q, backupSend, backupInput{name: q.PathValue("name"), to: file})
	return file.Finish(err)
}

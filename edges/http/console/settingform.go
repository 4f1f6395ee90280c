package console

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"math"
	nethttp "net/http"
	"strconv"
	"strings"
	"time"

	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/security/certs"
)

// Form fields for settings, shared by the Settings page and the integration pages. Each field is sent with a
// fingerprint of the value that the page showed. That tells an edit from a value that was merely displayed,
// and reveals that another administrator has changed the setting since.

// Prefixes of the form fields that accompany a value.
const (
	wasField  = "was:"  // the fingerprint
	fileField = "file:" // an uploaded certificate
)

type settingView struct {
	adminapi.Setting
	Title    string
	Shown    string // the stored value, as an administrator would type it
	Usual    string // the default, likewise
	Lowest   string
	Highest  string
	Edited   string // the content of the field; Shown unless it was edited
	InWords  string // Edited, if it is a duration or size
	Wrong    string
	Warning  string         // does not prevent saving
	Conflict bool           // it was edited here and changed elsewhere
	Later    string         // why it cannot be changed yet
	Last     *settingChange // who changed it last
}

// Changed reports whether it differs from the default.
func (s settingView) Changed() bool { return s.Source != "default" }

// Dirty reports whether saving would write it.
func (s settingView) Dirty() bool { return s.Edited != s.Shown }

// Was is the fingerprint of the stored value.
func (s settingView) Was() string { return fingerprint(s.Shown) }

// PEM reports whether it holds certificates.
func (s settingView) PEM() bool { return config.IsCertificates(s.Name) }

// List reports whether it holds several items.
func (s settingView) List() bool { return config.IsList(s.Name) }

// WithUnit adds the unit to one of its values if it is a size. A duration already has one.
func (s settingView) WithUnit(value string) string {
	if s.Unit == "" {
		return value
	}
	return cmp.Or(s.Words(value), value)
}

// Rows is the height of its field; 0 for a single-line input.
func (s settingView) Rows() int {
	switch {
	case s.PEM(), strings.HasSuffix(s.Name, ".notice"), len(s.Edited) > 60, strings.Contains(s.Edited, "\n"):
		return 4
	case strings.HasSuffix(s.Name, "host_key"):
		return 2
	}
	return 0
}

// typed removes what browsers add to a field's content.
func typed(text string) string {
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimSpace(text))
}

func fingerprint(text string) string {
	sum := sha256.Sum256([]byte(typed(text)))
	return hex.EncodeToString(sum[:8])
}

// edit compares a posted field with the value that the page showed and with the current one.
// A request without a fingerprint is taken to have seen the current value.
func (q *request) edit(name, current string) (value string, conflict bool) {
	if !q.PostForm.Has(name) {
		return current, false
	}
	return q.compare(name, typed(q.PostForm.Get(name)), current)
}

// compare is edit for a value that is not posted as one text, such as that of checkboxes.
func (q *request) compare(name, posted, current string) (value string, conflict bool) {
	was := cmp.Or(q.PostForm.Get(wasField+name), fingerprint(current))
	if fingerprint(posted) == was || posted == typed(current) {
		return current, false
	}
	return posted, was != fingerprint(current)
}

// settingTitle is a setting's label. One without a label in the texts is named after its key.
func (q *request) settingTitle(name string) string {
	_, rest, _ := strings.Cut(name, ".")
	return cmp.Or(q.texts.lines["label."+name], titleOf(rest))
}

func (q *request) settingView(s adminapi.Setting) settingView {
	v := settingView{Setting: s, Title: q.settingTitle(s.Name), Shown: s.Display(s.Value), Usual: s.Display(s.Default), Lowest: s.Display(s.Min), Highest: s.Display(s.Max)}
	if s.Max == strconv.FormatInt(math.MaxInt64, 10) {
		v.Highest = "" // no practical limit
	}
	if v.Edited, v.Conflict = q.edit(s.Name, v.Shown); v.Dirty() {
		if _, err := config.Prepare(s.Name, v.Edited); err != nil {
			v.Wrong = q.texts.server(fault.Public(fault.Reword(err)))
		}
	}
	v.Warning = q.texts.server(config.DomainWarning(q.c.o.State, s.Name, v.Edited))
	v.InWords = q.texts.inWords(s.Declaration, v.Edited)
	if err := fault.Reword(config.CheckVersion(s.Name, q.version())); err != nil {
		v.Later = fault.Public(err)
	}
	return v
}

// inWords is config.Declaration.Words in this language.
func (t *texts) inWords(d config.Declaration, value string) string {
	span, err := time.ParseDuration(config.Normalize(d.Name, value))
	if err != nil || d.Type != "duration" {
		return d.Words(value)
	}
	var words []string
	for _, a := range config.Amounts(span) {
		words = append(words, t.count("time."+a.Unit+"s", a.Count))
	}
	return strings.Join(words, " ")
}

// parseForm reads a form, and puts each uploaded certificate file in the place of its field.
func (q *request) parseForm() error {
	if err := q.ParseForm(); err != nil {
		return err
	}
	if err := q.ParseMultipartForm(http.MaxBody); errors.Is(err, nethttp.ErrNotMultipart) {
		return nil
	} else if err != nil {
		return &fault.Error{Code: fault.BadRequest, Op: "console.read", Text: q.texts.say("error.form"), Err: err}
	}
	for field, files := range q.MultipartForm.File { // order: each field by itself
		name, ok := strings.CutPrefix(field, fileField)
		if !ok {
			continue
		}
		var all strings.Builder
		for _, head := range files {
			f, err := head.Open()
			if err != nil {
				return err
			}
			content, err := io.ReadAll(f)
			f.Close()
			if err != nil {
				return err
			}
			// The administrator cannot edit an upload, so its keys are dropped instead of refused.
			text, err := certs.ReadTrust(head.Filename, []byte(certs.HideKeys(string(content))))
			if err != nil {
				return err
			}
			all.WriteString(text)
		}
		q.PostForm.Set(name, all.String())
		q.Form.Set(name, all.String())
	}
	return nil
}

// refusal returns why the edits cannot be saved; nil if they can.
func (q *request) refusal(edits []settingView) error {
	for _, v := range edits {
		switch {
		case v.Wrong != "":
			return fault.New(fault.NotAcceptable, "settings.set", v.Name, q.texts.say("settings.invalid", v.Title, v.Wrong))
		case v.Conflict:
			return q.conflict(v.Title)
		}
	}
	return nil
}

// saveSetting writes an edit, unless the stored value has changed since v was read.
func (q *request) saveSetting(ctx context.Context, v settingView, node string) error {
	state := q.c.o.State
	n, _ := cluster.NodeByName(state, node) // none: the cluster's value
	c := config.SettingTable.Unchanged(state, config.SettingKey(v.Name, n.ID))
	conflict := fault.New(fault.Stale, "settings.set", v.Name, q.texts.say("settings.conflict", v.Title))
	if now, _, _ := config.Effective(state, v.Name, n.ID); now != v.Value {
		return conflict
	}
	ctx = http.WithCondition(ctx, c)
	_, err := adminapi.OpSettingsSet.Do(ctx, q.c.o.Executor, adminapi.SetSetting{Name: v.Name, TagNode: node, Body: adminapi.SettingChange{Value: v.Edited, Node: node}})
	return err
}

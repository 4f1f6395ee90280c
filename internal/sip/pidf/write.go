package pidf

import (
	"bytes"
	"encoding/xml"
	"slices"
	"time"
)

// Write renders a document. draft: for a call manager, whose activities are in the namespace of a draft and stand in the tuples as well.
func (d *Document) Write(draft bool) []byte {
	// Phones such as baresip search the text for <rpid:busy/> and the like. Only the person's activities have that
	// prefix, so that these phones find the composed state and not that of a single device.
	person, prefix, namespaces := d.Activities, "rpid", `xmlns:rpid="`+nsRPID+`" xmlns:e="`+nsRPID
	until := d.Until
	if draft {
		prefix, namespaces, until = "e", `xmlns:e="`+nsDraft, time.Time{}
	} else if slices.Contains(person, "meeting") && !slices.Contains(person, "busy") { // they do not know meetings
		person = append(slices.Clone(person), "busy")
	}
	w := &writer{}
	w.raw(`<?xml version="1.0" encoding="UTF-8"?>` + "\n" + `<presence xmlns="` + Namespace + `" xmlns:dm="` + nsModel + `" ` + namespaces + `" xmlns:ce="` + nsCisco + `" entity="`)
	w.text(d.Entity)
	w.raw(`">`)
	for _, t := range d.Tuples {
		w.raw(`<tuple id="`)
		w.text(t.ID)
		w.raw(`"><status>`)
		w.element("basic", map[bool]string{true: "open", false: "closed"}[t.Open])
		if draft {
			w.activities("e", t.Activities, time.Time{})
		}
		if t.TextActivity != "" {
			w.raw(`<ep:activities xmlns:ep="` + nsStatus + `">`)
			w.element("ep:activity", t.TextActivity)
			w.raw(`</ep:activities>`)
		}
		if t.Show != "" {
			w.raw(`<show xmlns="` + nsXMPP + `">`)
			w.text(t.Show)
			w.raw(`</show>`)
		}
		w.raw(`</status>`)
		if !draft {
			w.activities("e", t.Activities, time.Time{})
		}
		if t.Contact != "" {
			w.element("contact", t.Contact)
		}
		if t.Note != "" {
			w.element("note", t.Note)
		}
		if !t.Since.IsZero() {
			w.element("timestamp", t.Since.UTC().Format(time.RFC3339))
		}
		w.raw(`</tuple>`)
	}
	if len(d.Activities) > 0 || d.Note != "" {
		w.raw(`<dm:person id="person">`)
		w.activities(prefix, person, until)
		if d.Note != "" {
			w.element("dm:note", truncated(d.Note, maxNote))
		}
		w.raw(`</dm:person>`)
	}
	w.raw(`</presence>`)
	return w.Bytes()
}

type writer struct{ bytes.Buffer }

func (w *writer) raw(s string) { w.WriteString(s) }

func (w *writer) text(s string) { _ = xml.EscapeText(&w.Buffer, []byte(s)) } // a buffer takes everything

func (w *writer) element(name, text string) {
	w.raw("<" + name + ">")
	w.text(text)
	w.raw("</" + name + ">")
}

// activities writes those that have a name in RFC 4480, and the call manager's own.
func (w *writer) activities(prefix string, all []string, until time.Time) {
	if len(all) == 0 {
		return
	}
	w.raw("<" + prefix + ":activities")
	if !until.IsZero() {
		w.raw(` until="` + until.UTC().Format(time.RFC3339) + `"`)
	}
	w.raw(">")
	for _, a := range all {
		switch {
		case rpid[a]:
			w.raw("<" + prefix + ":" + a + "/>")
		case cisco[a]:
			w.raw("<ce:" + a + "/>")
		}
	}
	w.raw("</" + prefix + ":activities>")
}

var cisco = map[string]bool{"alerting": true, "available": true, "dnd": true}

var rpid = map[string]bool{"appointment": true, "away": true, "breakfast": true, "busy": true, "dinner": true, "holiday": true, "in-transit": true,
	"looking-for-work": true, "lunch": true, "meal": true, "meeting": true, "on-the-phone": true, "performance": true, "permanent-absence": true,
	"playing": true, "presentation": true, "shopping": true, "sleeping": true, "spectator": true, "steering": true, "travel": true, "tv": true,
	"unknown": true, "vacation": true, "working": true, "worship": true}

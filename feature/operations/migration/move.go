package migration

import (
	"context"
	"strconv"

	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/stanza"
	"muster/router/userdata"
)

// ExportProfile returns a part of the data that is declared as Profile, for a move to a peer cluster.
// after is empty, or the next value of the previous part. rewrite may change the part, as the children of one element.
func (f *Feature) ExportProfile(ctx context.Context, who jid.JID, after string, rewrite func(*stanza.Element)) (xml, next string, err error) {
	part, err := f.part(ctx, &user.User{Name: who.String()}, after, true)
	if err != nil {
		return "", "", err
	}
	el, err := parse(part.XML)
	if err != nil {
		return "", "", fault.New(fault.NotAcceptable, "move.profile", who.String(), "the data of "+who.String()+" cannot be exported: "+err.Error())
	}
	rewrite(el)
	var children []byte
	for _, child := range el.Elements() {
		children = child.Append(children)
	}
	return string(children), part.Next, nil
}

// ImportProfile imports a part from ExportProfile into an existing account, and can be repeated. It accepts no
// other kind of data. Faults: BadRequest; NotAcceptable if anything is refused, for example by a quota.
func (f *Feature) ImportProfile(ctx context.Context, who jid.JID, xml string, rewrite func(*stanza.Element)) error {
	im, err := f.newImport(who, xml, false)
	if err != nil {
		return err
	}
	for _, el := range im.el.Elements() {
		if k := f.kindOf(el); k == nil || !k.Profile {
			return fault.New(fault.BadRequest, "move.profile", who.String(), "a profile cannot contain "+strconv.Quote(el.Local))
		}
	}
	rewrite(im.el)
	im.unrecorded = true
	im.collect()
	taken, err := im.write(ctx)
	if err == nil && len(taken.Left) > 0 {
		err = fault.New(fault.NotAcceptable, "move.profile", who.String(), taken.Left[0])
	}
	return err
}

// Kinds returns the declarations of all features.
func (f *Feature) Kinds() []userdata.Kind { return f.kinds }

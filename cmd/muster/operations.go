package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/alecthomas/kong"

	"muster/cmd/internal/node/operate"
	"muster/internal/fault"
	"muster/internal/format/text"
	"muster/internal/operation"
)

// addOperations gives each declared operation a command: "room.create" is
// muster room create. One that is written by hand stays as it is.
func (c *cli) addOperations(all []operation.Operation) {
	c.addBuiltins()
	groups := map[string][]operation.Operation{}
	var order []string
	for _, o := range all {
		group, _, _ := strings.Cut(o.Name, ".")
		if groups[group] == nil {
			order = append(order, group)
		}
		groups[group] = append(groups[group], o)
	}
	for _, group := range order {
		plugins, written := c.group(group)
		commands := commandsOf(groups[group], written)
		switch {
		case commands.NumField() == 0:
		case plugins != nil:
			*plugins = append(*plugins, reflect.New(commands).Interface())
		default:
			tag := fmt.Sprintf(`cmd:"" name:%q help:%q`, group, cmp.Or(groupHelp[group], summary(groups[group])))
			c.Plugins = append(c.Plugins, reflect.New(reflect.StructOf([]reflect.StructField{{Name: "Operations", Type: commands, Tag: reflect.StructTag(tag)}})).Interface())
		}
	}
}

// groupHelp describes the command groups that consist only of declared operations.
var groupHelp = map[string]string{
	"absence":     "Set or end the absence that a user's contacts see.",
	"acme":        "Order and renew the server certificate with ACME.",
	"application": "Manage the application users of the Presence Web Service.",
	"audit":       "Read the audit log.",
	"siem":        "Send audit entries and login events to a SIEM over syslog.",
	"journal":     "Mail the compliance record to an archiving service over SMTP.",
	"postgresql":  "Manage the external message archive in PostgreSQL.",
	"calendar":    "Manage the calendar integration (Exchange, Microsoft 365, iCalendar).",
	"turn":        "Show the status of the built-in STUN and TURN server.",
	"calls":       "Manage the TURN secret for audio and video calls.",
	"component":   "List external components (XEP-0114).",
	"directory":   "Synchronize users and groups from LDAP, and manage suspended accounts.",
	"endpoint":    "Publish presence for users from external sources.",
	"federation":  "Print the DNS records for XMPP clients and federation (s2s).",
	"file":        "Manage uploaded files and file storage.",
	"log":         "Search the server log of all nodes.",
	"totp":        "List and reset TOTP second factors.",
	"time":        "Show, confirm and repair the cluster's shared clock (replicated time), which decides when data expires.",
	"tls":         "Show the TLS profile and whom it locks out, and reload certificate revocation lists (CRLs).",
	"job":         "Show the status of background jobs.",
	"integration": "Resume an integration, such as LDAP or CUCM, whose credentials were rejected.",
	"jabber":      "Diagnose Cisco Jabber logins and show what Jabber receives.",
	"profile":     "Manage local service profiles for Cisco Jabber.",
	"pws":         "Show the sessions and subscriptions of the Presence Web Service.",
	"peer":        "Manage intercluster peering.",
	"policy":      "Test the external compliance servers that apply message policies.",
	"move":        "Show and cancel moves of users to peer clusters.",
	"scheme":      "Preview and change the IM address scheme.",
	"usergroup":   "Manage user groups for ethical walls, retention, holds, roles, rooms and rosters.",
	"wall":        "Manage ethical walls and their groups.",
	"phone":       "Manage users' SIP credentials and directory numbers.",
	"softphone":   "Check the softphone gateway, through which users call phone numbers.",
	"callcontrol": "Place and end calls on users' desk phones (remote call control).",
	"presence":    "Show, explain and override users' presence, as composed from their clients, phones and calendars.",
	"pubsub":      "Manage users' PEP data and the nodes of the pubsub service.",
	"retention":   "Preview, list and cancel the deletions that retention changes cause.",
	"role":        "Manage administrative roles.",
	"push":        "Show the push services of mobile clients.",
	"sip":         "Show and test SIP trunks and presence gateways.",
	"sso":         "Manage single sign-on (SAML, OpenID Connect).",
	"token":       "Manage REST API tokens.",
	"bot":         "Manage bot accounts and their tokens.",
	"webhook":     "Manage incoming webhooks.",

	"announcement":  "Send, list and withdraw announcements to all users.",
	"sipfederation": "Manage the Skype for Business and Lync users of partitioned intradomain federation.",
}

// summary says what a group can do: "Create, list, show."
func summary(all []operation.Operation) string {
	if len(all) == 1 {
		return all[0].Help
	}
	var verbs []string
	for _, o := range all {
		_, verb, _ := strings.Cut(o.Name, ".")
		verbs = append(verbs, verb)
	}
	text := strings.Join(verbs, ", ")
	return strings.ToUpper(text[:1]) + text[1:] + "."
}

// group returns where a group that is written by hand takes more commands, and which it has; nil if there is none.
func (c *cli) group(name string) (plugins *kong.Plugins, written []string) {
	v := reflect.ValueOf(c).Elem()
	for i := range v.NumField() {
		f := v.Type().Field(i)
		if _, ok := f.Tag.Lookup("cmd"); !ok || commandName(f) != name {
			continue
		}
		group := v.Field(i)
		for j := range group.NumField() {
			if p, ok := group.Field(j).Addr().Interface().(*kong.Plugins); ok {
				plugins = p
			} else {
				written = append(written, commandName(group.Type().Field(j)))
			}
		}
		if plugins == nil {
			panic("the commands of " + name + " take no operations: embed kong.Plugins")
		}
	}
	return plugins, written
}

func commandName(f reflect.StructField) string {
	if n := f.Tag.Get("name"); n != "" {
		return n
	}
	return strings.ToLower(f.Name)
}

// commandsOf returns a struct with a command for each operation.
func commandsOf(all []operation.Operation, written []string) reflect.Type {
	var fields []reflect.StructField
	for i, o := range all {
		_, verb, _ := strings.Cut(o.Name, ".")
		if !slices.Contains(written, verb) {
			fields = append(fields, reflect.StructField{Name: fmt.Sprint("Command", i), Type: flagsOf(o),
				Tag: reflect.StructTag(fmt.Sprintf(`cmd:"" name:%q help:%q operation:%q`, verb, o.Help, o.Name))})
		}
	}
	return reflect.StructOf(fields)
}

// flagsOf returns a struct with the arguments and flags of an operation, in the order of its fields. A secret is
// no argument, since others can read those: it is asked for, always or where its flag says so.
func flagsOf(o operation.Operation) reflect.Type {
	in := o.Input()
	var fields []reflect.StructField
	for i, f := range o.Fields() {
		help := f.Help
		if f.Values != nil {
			help += " (" + strings.Join(f.Values, ", ") + ")"
		}
		tag := fmt.Sprintf(`name:%q help:%q`, strings.ReplaceAll(f.Name, "_", "-"), help)
		if fileHelp := in.Field(i).Tag.Get("file"); fileHelp != "" { // the command line names a file, and sends its content
			tag = fmt.Sprintf(`name:"file" help:%q`, fileHelp)
		}
		if f.Secret {
			if tag = `kong:"-"`; f.Optional {
				tag = fmt.Sprintf(`name:%q help:%q`, strings.ReplaceAll(f.Name, "_", "-"), help+" Prompted for, or read from the first line of standard input. The flag itself takes no value.")
			}
			fields = append(fields, reflect.StructField{Name: in.Field(i).Name, Type: reflect.TypeFor[bool](), Tag: reflect.StructTag(tag)})
			continue
		}
		switch {
		case f.Positional && f.Optional:
			tag += ` arg:"" optional:""`
		case f.Positional:
			tag += ` arg:""`
		case !f.Optional && f.Type != "boolean":
			tag += ` required:""`
		}
		fields = append(fields, reflect.StructField{Name: in.Field(i).Name, Type: in.Field(i).Type, Tag: reflect.StructTag(tag)})
	}
	if reflect.PointerTo(in).Implements(reflect.TypeFor[retentionInput]()) {
		fields = append(fields, reflect.StructField{Name: "Yes", Type: reflect.TypeFor[bool](), Tag: reflect.StructTag(fmt.Sprintf(`short:"y" help:%q`, yesHelp))})
	}
	fields = append(fields, reflect.StructField{Name: "AsJSON", Type: reflect.TypeFor[bool](), Tag: `name:"json" help:"Print JSON."`})
	return reflect.StructOf(fields)
}

// selectedOperation returns the operation that the command line chose; false for a command that is written by hand.
func selectedOperation(cmd *kong.Context, all []operation.Operation) (operation.Operation, reflect.Value, bool) {
	node := cmd.Selected()
	if node == nil {
		return operation.Operation{}, reflect.Value{}, false
	}
	for _, o := range all {
		if o.Name == node.Tag.Get("operation") {
			if argument, ok := node.Tag.Vars[fixedArgument]; ok {
				node.Target.Field(0).SetString(argument)
			}
			return o, node.Target, true
		}
	}
	return operation.Operation{}, reflect.Value{}, false
}

// operate runs the named operation on the node.
func (a *app) operate(ctx context.Context, name string, in, out any) error {
	return operate.Call(ctx, a.node, name, in, out)
}

// do runs an operation on the node and prints what comes of it.
func (a *app) do(o operation.Operation, flags reflect.Value) error {
	in, span := reflect.New(o.Input()), timeRange{zone: time.Local}
	for i, f := range o.Fields() {
		if o.Input().Field(i).Tag.Get("file") != "" && !flags.Field(i).IsZero() {
			content, err := readTextFile(flags.Field(i).String())
			if err != nil {
				return &fault.Error{Code: fault.BadRequest, Op: o.Name, Text: "cannot read the file: " + err.Error(), Err: err}
			}
			in.Elem().Field(i).SetString(content)
		} else if edge := o.Input().Field(i).Tag.Get("time"); edge != "" { // read in the zone in which times are printed
			in.Elem().Field(i).SetString(span.resolve(flags.Field(i).String(), edge == "end"))
		} else if !f.Secret {
			in.Elem().Field(i).Set(flags.Field(i))
		} else if !f.Optional || flags.Field(i).Bool() {
			secret, err := a.readSecret(strings.ReplaceAll(f.Name, "_", " "))
			if err != nil {
				return err
			}
			in.Elem().Field(i).SetString(secret)
		}
	}
	if change, ok := in.Interface().(retentionInput); ok {
		if err := a.confirmRetention(change.Proposal(), flags.FieldByName("Yes").Bool()); err != nil {
			return err
		}
	}
	out := reflect.New(o.Output())
	if err := a.operate(a.ctx, o.Name, in.Interface(), out.Interface()); err != nil {
		return err
	}
	fmt.Fprint(a.errs, span.notice())
	if flags.FieldByName("AsJSON").Bool() {
		if err := printJSON(a.out, out.Interface()); err != nil {
			return err
		}
		return failed(out.Elem())
	}
	if err := a.printResult(out.Elem()); err != nil {
		return err
	}
	return failed(out.Elem())
}

func readTextFile(path string) (string, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	content, _, err := text.Decode(raw, "")
	return content, err
}

// failed is the exit status of a trial that did not work.
func failed(result reflect.Value) error {
	if f := result.FieldByName("Failed"); f.IsValid() && f.Kind() == reflect.Bool && f.Bool() {
		return &outcome{failedStatus, "a check failed; see the output above"}
	}
	return nil
}

// printResult shows a struct for people: texts and numbers with their names, lists as tables.
func (a *app) printResult(v reflect.Value) error {
	t := newTable(a.out)
	var lists []reflect.Value
	more, explained := false, false
	for _, f := range shownFields(v.Type()) {
		value := v.FieldByIndex(f.Index)
		switch {
		case value.Kind() == reflect.Slice && value.Type().Elem().Kind() == reflect.Struct:
			if !value.IsNil() || !strings.HasSuffix(f.Tag.Get("json"), ",omitzero") {
				lists = append(lists, value)
			}
		case f.Name == "Text":
			if explained = value.String() != ""; explained {
				t.row(value.String())
			}
		case f.Name == "More" && value.Kind() == reflect.Bool:
			more = value.Bool()
		case f.Name == "Failed" && value.Kind() == reflect.Bool: // the text says so, and the exit status
		case !value.IsZero() || value.Kind() == reflect.Bool:
			t.row(label(f), cell(value))
		case v.IsZero() && isCount(f): // "online 0" is the whole answer
			t.row(label(f), cell(value))
		}
	}
	if err := t.flush(); err != nil {
		return err
	}
	for _, list := range lists {
		if explained && list.Len() == 0 {
			continue
		}
		if err := a.printList(list); err != nil {
			return err
		}
	}
	if more {
		fmt.Fprintln(a.out, "The list is incomplete. To see more, narrow the query or raise its limit (see --help).")
	}
	return nil
}

// isCount reports whether a field is a number that the JSON has even when it is zero.
func isCount(f reflect.StructField) bool {
	return f.Type == reflect.TypeFor[int]() && !strings.Contains(f.Tag.Get("json"), ",omit")
}

func (a *app) printList(list reflect.Value) error {
	fields := shownFields(list.Type().Elem())
	var head []string
	for _, f := range fields {
		head = append(head, strings.ToUpper(label(f)))
	}
	t := newTable(a.out, head...)
	for i := range list.Len() {
		var cells []string
		for _, f := range fields {
			cells = append(cells, orDash(cell(list.Index(i).FieldByIndex(f.Index))))
		}
		t.row(cells...)
	}
	return t.flush()
}

// shownFields returns the fields of a struct that its JSON has.
func shownFields(t reflect.Type) []reflect.StructField {
	return slices.DeleteFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool { return !f.IsExported() || f.Tag.Get("json") == "-" })
}

func label(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return strings.ReplaceAll(name, "_", " ")
}

// cell renders one value in a line, and what is inside it: what people wrote stays on its line.
func cell(v reflect.Value) string {
	switch x := v.Interface().(type) {
	case time.Time:
		return clock(x)
	case bool:
		return yes(x)
	case []string:
		return oneLine(strings.Join(x, ", "))
	case string:
		return oneLine(x)
	}
	var parts []string
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return ""
		}
		return cell(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Type().Field(i)
			if !f.IsExported() || v.Field(i).IsZero() {
				continue
			}
			if text := cell(v.Field(i)); text != "" {
				parts = append(parts, strings.TrimSpace(label(f)+" "+text))
			}
		}
		return strings.Join(parts, ", ")
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			parts = append(parts, cell(v.Index(i)))
		}
		if of := v.Type().Elem().Kind(); of == reflect.Struct || of == reflect.Slice || of == reflect.Map || of == reflect.Pointer {
			return strings.Join(parts, "; ")
		}
		return strings.Join(parts, ", ")
	case reflect.Map:
		for _, k := range v.MapKeys() {
			parts = append(parts, cell(k)+" "+cell(v.MapIndex(k)))
		}
		slices.Sort(parts)
		return strings.Join(parts, ", ")
	}
	return oneLine(fmt.Sprint(v.Interface()))
}

// oneLine replaces what would break a table, or steer the terminal.
func oneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			return ' '
		}
		return r
	}, s)
}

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

	"github.com/alecthomas/kong"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/node/operate"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
	"muster/internal/format/text"
	"muster/internal/operation"
)

// generatedCommands returns the operations whose commands come from their declarations.
func generatedCommands() []operation.Operation {
	own := slices.DeleteFunc(new(operate.Operator).Operations(), func(o operation.Operation) bool { return !o.Command })
	return slices.Concat(own, modules.DeclaredOperations())
}

// addOperations gives each declared operation a command: "room.create" is
// muster room create. One that is written by hand stays as it is.
func (c *cli) addOperations(all []operation.Operation) {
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
	"duty":        "Manage duties and who is on call.",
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

// flagsOf returns a struct with the arguments and flags of an operation, in the order of its fields.
func flagsOf(o operation.Operation) reflect.Type {
	var fields []reflect.StructField
	for i, f := range o.Fields() {
		goType, tag := fieldFlag(f)
		if o.Custom && f.Values != nil { // the node does not check its fields
			tag += fmt.Sprintf(` enum:%q`, strings.Join(f.Values, ","))
		}
		fields = append(fields, reflect.StructField{Name: fmt.Sprint("Field", i), Type: goType, Tag: reflect.StructTag(tag)})
	}

	if reflect.PointerTo(o.Input()).Implements(reflect.TypeFor[retentionInput]()) {
		fields = append(fields, reflect.StructField{Name: "Yes", Type: reflect.TypeFor[bool](), Tag: reflect.StructTag(fmt.Sprintf(`short:"y" help:%q`, yesHelp))})
	} else if o.Loss != "" {
		fields = append(fields, reflect.StructField{Name: "Yes", Type: reflect.TypeFor[bool](), Tag: reflect.StructTag(fmt.Sprintf(`short:"y" help:%q`, confirmHelp+" "+o.Loss))})
	}
	fields = append(fields, reflect.StructField{Name: "AsJSON", Type: reflect.TypeFor[bool](), Tag: `name:"json" help:"Print JSON."`})
	return reflect.StructOf(fields)
}

// fieldFlag returns the type and the tag of a field's argument or flag. A secret is no argument, since others can read
// those: it is asked for, always or where its flag says so.
func fieldFlag(f operation.Field) (reflect.Type, string) {
	name, help := strings.ReplaceAll(f.Name, "_", "-"), f.Help
	if f.Values != nil {
		help += " (" + strings.Join(f.Values, ", ") + ")"
	}

	switch {
	case f.Secret && !f.Optional:
		return reflect.TypeFor[bool](), `kong:"-"`
	case f.Secret:
		help += " Prompted for, or read from the first line of standard input. The flag itself takes no value."
		return reflect.TypeFor[bool](), fmt.Sprintf(`name:%q help:%q`, name, help)
	case f.FileHelp != "": // the command line names a file, and sends its content
		name, help = "file", f.FileHelp
	}

	tag := fmt.Sprintf(`name:%q help:%q`, name, help)
	switch {
	case f.Positional && f.Optional:
		tag += ` arg:"" optional:""`
	case f.Positional:
		tag += ` arg:""`
	case f.Required():
		tag += ` required:""`
	case f.Type == "boolean":
		tag += ` type:"` + boolFlag + `"`
	case f.IsSwitch():
		tag += ` type:"` + switchFlag + `"`
	}
	if f.Type == "string" && !f.Positional {
		tag += ` placeholder:"STRING"` // not the name of a Go type
	}
	return f.GoType(), tag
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
	return a.node.Operate(ctx, name, in, out)
}

// do runs an operation on the node and prints what comes of it.
func (a *app) do(o operation.Operation, flags reflect.Value) error {
	span := timeRange{zone: time.Local}
	in, err := a.inputOf(o, flags, &span)
	if err != nil {
		return err
	}
	if change, ok := in.(retentionInput); ok {
		if err := a.confirmRetention(change.Proposal(), flags.FieldByName("Yes").Bool()); err != nil {
			return err
		}
	}

	out, err := a.resultOf(o, in)
	if err != nil {
		return withFlag(o, err)
	}
	fmt.Fprint(a.errs, span.notice())

	var p printer = textPrinter{a, o.Confirmation(in)}
	if flags.FieldByName("AsJSON").Bool() {
		p = jsonPrinter{a.out}
	}
	if err := p.print(out); err != nil {
		return err
	}
	return failed(out)
}

// resultOf runs an operation, and returns a pointer to its result.
func (a *app) resultOf(o operation.Operation, in any) (any, error) {
	if search, ok := in.(*complianceapi.Search); ok {
		return a.searchRecord(o, search)
	}

	out := reflect.New(o.Output()).Interface()
	return out, a.node.Run(a.ctx, o, in, out)
}

// withFlag adds the flag whose value is refused to an error that does not name it.
func withFlag(o operation.Operation, err error) error {
	i := slices.IndexFunc(o.Fields(), func(f operation.Field) bool { return f.Name == operation.FieldOf(err) })
	if i < 0 || o.Fields()[i].Positional || o.Fields()[i].Secret || o.Fields()[i].FileHelp != "" {
		return err
	}

	flag, text := "--"+strings.ReplaceAll(o.Fields()[i].Name, "_", "-"), fault.Public(err)
	if strings.Contains(text, flag) || strings.HasPrefix(text, o.Fields()[i].Name) {
		return err
	}
	return fault.New(fault.CodeOf(err), o.Name, flag, flag+": "+text)
}

// inputOf returns a pointer to the input that the command line describes. It reads files and prompts for secrets.
func (a *app) inputOf(o operation.Operation, flags reflect.Value, span *timeRange) (any, error) {
	in := reflect.New(o.Input()).Interface()
	for i, f := range o.Fields() {
		switch flag := flags.Field(i); {
		case f.FileHelp != "" && !flag.IsZero():
			content, err := readTextFile(flag.String())
			if err != nil {
				return nil, &fault.Error{Code: fault.BadRequest, Op: o.Name, Text: "cannot read the file: " + err.Error(), Err: err}
			}
			f.Of(in).SetString(content)
		case f.TimeEdge != "": // read in the zone in which times are printed
			f.Of(in).SetString(span.resolve(flag.String(), f.TimeEdge == "end"))
		case !f.Secret:
			f.Of(in).Set(flag)
		case !f.Optional || flag.Bool():
			secret, err := a.readSecret(strings.ReplaceAll(f.Name, "_", " "))
			if err != nil {
				return nil, err
			}
			f.Of(in).SetString(secret)
		}
	}
	return in, nil
}

func readTextFile(path string) (string, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	return text.Decode(raw, "")
}

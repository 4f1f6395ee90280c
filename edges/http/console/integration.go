package console

import (
	"context"
	"slices"
	"strings"
	"time"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/admin/ssoapi"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/monitor/health"
	"muster/router/secret"
)

// The page type of all integrations: status, form, connection test.

// testTime limits a connection test, so that its result is written before http.WriteTime ends.
const testTime = 25 * time.Second

type integrationPage struct {
	Name       string
	Configured bool
	Alarms     []task
	Status     *operationView
	Servers    *operationView // of its system
	Sync       *operationView // of its last synchronization
	Incomplete string         // why its settings have no effect
	MoreGroups bool           // the status omits some LDAP groups
	NoStatus   string         // why the status is unavailable
	Sections   []formSection
	Overrides  []nodeValue
	CanTest    bool
	SavedOnly  bool
	TestInput  string
	Tested     *operationView
	Tasks      []operationView
	SSO        *ssoapi.Status // only on that integration's page

	in integration
}

// IsFailing reports whether the integration has a problem that no alarm shows.
func (p *integrationPage) IsFailing() bool {
	failed := func(v *operationView) bool { return v != nil && v.Failed }
	return p.Incomplete != "" || failed(p.Status) || failed(p.Sync) || failed(p.Servers)
}

type formSection struct {
	Title  string
	Folded bool
	Fields []formField
}

// formField is a setting or a secret.
type formField struct {
	Setting *settingView
	Secret  *secretView
}

type secretView struct {
	Name      string
	Stored    bool
	Removable bool
	Retype    bool // it was sent, and pages never contain a secret

	secret secret.Secret
	value  string
	remove bool
}

// nodeValue lists the settings that have another value on one node.
type nodeValue struct{ Node, Search, Title string }

// configured reports whether an integration is in use. One without switches always is.
func (q *request) configured(in integration) bool {
	if in.name == "cucm" && q.hasSecretWithPrefix(secret.All()["cucm"].Name+".") { // further CUCM clusters have no settings
		return true
	}
	if in.name == "sso" && q.ssoStatus().IdP != "" {
		return true
	}
	return len(in.switches) == 0 || q.anyChanged(in.switches)
}

// anyChanged reports whether one of the settings differs from its default, for the cluster or for a node.
func (q *request) anyChanged(settings []string) bool {
	return slices.ContainsFunc(settings, func(name string) bool {
		d, _ := config.Lookup(name)
		nodes := []cluster.Node{{}}
		if d.Scope == config.Node {
			nodes = append(nodes, cluster.Nodes(q.c.o.State)...)
		}
		return slices.ContainsFunc(nodes, func(n cluster.Node) bool {
			value, _, _ := config.Effective(q.c.o.State, name, n.ID)
			return value != d.Default
		})
	})
}

func (q *request) hasSecretWithPrefix(prefix string) bool {
	return !cluster.SecretTable.Range(q.c.o.State).StartingWith(prefix).Empty()
}

// alarmsOf returns those of the active alarms that concern an integration.
func (in integration) alarmsOf(active []health.Alarm) []health.Alarm {
	return slices.DeleteFunc(health.Distinct(active), func(a health.Alarm) bool {
		c := a.Condition()
		return c.Page != in.path() && !in.owns(c.OutsideSystem()) && c.ID() != "job-failed/"+in.name
	})
}

// integrationForm builds the page's form, with the edits of a posted one.
func (q *request) integrationForm() (*integrationPage, error) {
	i := slices.IndexFunc(integrations, func(in integration) bool { return in.name == q.PathValue("integration") })
	if i < 0 {
		return nil, notFound(q)
	}
	in := integrations[i]
	list, err := execute(q, adminapi.OpSettingsList, adminapi.OnNode{})
	if err != nil {
		return nil, err
	}
	page := &integrationPage{Name: in.name, in: in, TestInput: in.testInput, CanTest: q.mayRun(in.test), SavedOnly: in.savedOnly}
	for _, s := range append(slices.Clone(in.sections), section{"advanced", in.unlisted(list)}) {
		out := formSection{Title: s.title, Folded: s.title == "advanced"}
		for _, name := range s.fields {
			if j := slices.IndexFunc(list, func(s adminapi.Setting) bool { return s.Name == name }); j >= 0 {
				v := q.settingView(list[j])
				out.Fields, out.Folded = append(out.Fields, formField{Setting: &v}), out.Folded && !v.Dirty()
				page.Overrides = q.addOverrides(page.Overrides, v)
			} else if key, ok := strings.CutPrefix(name, "secret."); ok {
				s, declared := secret.All()[key]
				if !declared {
					return nil, fault.New(fault.Internal, "console.integration", name, "")
				}
				out.Fields = append(out.Fields, formField{Secret: q.secretView(name, s)})
			}
		}
		if len(out.Fields) > 0 {
			page.Sections = append(page.Sections, out)
		}
	}
	return page, nil
}

// unlisted returns the settings of the integration's area that no page has in a section.
func (in integration) unlisted(list []adminapi.Setting) (names []string) {
	for _, s := range list {
		if strings.HasPrefix(s.Name, in.area+".") && !slices.ContainsFunc(integrations, func(other integration) bool {
			return slices.ContainsFunc(other.sections, func(sec section) bool { return slices.Contains(sec.fields, s.Name) })
		}) {
			names = append(names, s.Name)
		}
	}
	return names
}

func (q *request) addOverrides(all []nodeValue, v settingView) []nodeValue {
	for _, n := range cluster.Nodes(q.c.o.State) {
		if _, source, _ := config.Effective(q.c.o.State, v.Name, n.ID); source != "node" {
			continue
		}
		if i := slices.IndexFunc(all, func(o nodeValue) bool { return o.Node == n.Name }); i >= 0 {
			area, _, _ := strings.Cut(v.Name, ".")
			all[i].Search, all[i].Title = area+".", all[i].Title+", "+v.Title
		} else {
			all = append(all, nodeValue{n.Name, v.Name, v.Title})
		}
	}
	return all
}

func (q *request) secretView(name string, s secret.Secret) *secretView {
	v := &secretView{Name: name, secret: s, value: q.PostForm.Get(name)}
	_, v.Stored = cluster.Secret(q.c.o.State, s.Name)
	v.Removable, v.Retype = v.Stored && s.Deletable(), v.value != ""
	v.remove = v.Removable && v.value == "" && q.PostForm.Has("remove:"+name)
	return v
}

// edits returns the fields that were changed.
func (p *integrationPage) edits() (settings []settingView, secrets []*secretView) {
	for _, s := range p.Sections {
		for _, f := range s.Fields {
			if f.Setting != nil && f.Setting.Dirty() {
				settings = append(settings, *f.Setting)
			} else if f.Secret != nil && (f.Secret.value != "" || f.Secret.remove) {
				secrets = append(secrets, f.Secret)
			}
		}
	}
	return settings, secrets
}

func showIntegration(q *request) error {
	page, err := q.integrationForm()
	if err != nil {
		return err
	}
	return q.showIntegration(page)
}

// shownGroups is the number of LDAP groups in the status. The page of user groups can search them all.
const shownGroups = 20

// keepFirstRows shortens the tables of a result, and reports whether it has omitted any rows.
func keepFirstRows(v *operationView, most int) (omitted bool) {
	for i := range v.Out {
		if b := &v.Out[i]; len(b.Columns) > 0 && len(b.Rows) > most {
			b.Rows, omitted = b.Rows[:most], true
		}
	}
	return omitted
}

// showIntegration adds the status to a form and shows the page.
func (q *request) showIntegration(page *integrationPage) error {
	page.Configured = q.configured(page.in)
	if page.Name == "sso" {
		page.SSO = new(q.ssoStatus())
	}
	if p := q.c.watch.now(q.Context(), askTime); p != nil {
		page.Alarms = tasks(page.in.alarmsOf(p.Status.Alarms), p, q.texts)
	}
	if page.Configured && q.mayRun(page.in.status) {
		var err error
		if page.Status, err = q.runWith(q.Context(), page.in.status, nil); err != nil {
			page.NoStatus = fault.Public(err)
		}
	}
	if page.Configured && page.in.system != "" && q.mayRun(systemStatus) {
		page.Servers, _ = q.runWith(q.Context(), systemStatus, map[string][]string{"system": {page.in.system}}) // the page is useful without it
	}
	if page.Name == "ldap" && page.Status != nil {
		page.MoreGroups = keepFirstRows(page.Status, shownGroups)
	}
	if page.Name == "ldap" && page.Configured && q.mayRun("directory.users") {
		page.Sync, _ = q.runWith(q.Context(), "directory.users", nil) // likewise
	}
	if page.Name == "alarms" && q.anyChanged([]string{"notify.mail_server"}) && !q.anyChanged([]string{"notify.mail_to"}) {
		page.Incomplete = q.texts.say("integrations.norecipients")
	}
	for _, name := range page.in.tasks {
		if o, err := q.operation(name); err == nil && q.may(o.Role) {
			page.Tasks = append(page.Tasks, q.view(o, nil))
		}
	}
	return q.page("integration", page)
}

// runWith runs an operation with the given form values and prepares its output for a page.
func (q *request) runWith(ctx context.Context, name string, values map[string][]string) (*operationView, error) {
	o, err := q.c.o.Executor.Lookup(name)
	if err != nil {
		return nil, err
	}
	v := q.view(o, nil)
	if err := q.runView(ctx, &v, values); err != nil {
		return nil, err
	}
	return &v, nil
}

// postIntegration tests or saves the form.
func postIntegration(q *request) error {
	if err := q.parseForm(); err != nil {
		return q.again(showIntegration, err)
	}
	page, err := q.integrationForm()
	if err != nil {
		return err
	}
	if q.PostForm.Has("test") {
		page.Tested, q.problem = q.testIntegration(page)
		return q.showIntegration(page)
	}
	settings, secrets := page.edits()
	if w := q.warnOfDeletion(changesOf(settings)...); w != nil {
		return q.again(showIntegration, q.refuseDeletion(w))
	}
	if err := q.saveSettings("", settings, secrets); err != nil {
		return q.again(showIntegration, err)
	}
	if len(settings)+len(secrets) == 0 {
		return q.done(Root+page.in.path(), "settings.unchanged")
	}
	return q.done(Root+page.in.path(), "integrations.saved")
}

func (q *request) testIntegration(page *integrationPage) (*operationView, error) {
	settings, secrets := page.edits()
	unsaved := draft.Values{Settings: map[string]string{}, Secrets: map[string]string{}}
	for _, v := range settings {
		if v.Wrong != "" {
			return nil, q.refusal([]settingView{v})
		}
		unsaved.Settings[v.Name] = config.Normalize(v.Name, v.Edited)
	}
	for _, s := range secrets {
		unsaved.Secrets[s.secret.Name] = s.value
	}
	ctx, cancel := context.WithTimeout(draft.With(q.Context(), unsaved), testTime)
	defer cancel()
	if page.in.savedOnly && draft.In(ctx) {
		return nil, fault.New(fault.NotAcceptable, page.in.test, "", q.texts.say("integrations.savefirst"))
	}
	return q.runWith(ctx, page.in.test, map[string][]string{page.in.testInput: {strings.TrimSpace(q.PostForm.Get("test:input"))}})
}

// saveSettings writes the edits of a form: all of them or none.
func (q *request) saveSettings(node string, settings []settingView, secrets []*secretView) error {
	if err := q.refusal(settings); err != nil {
		return err
	}
	return q.c.o.Executor.Atomically(q.Context(), func(ctx context.Context) error {
		for _, v := range settings {
			if err := q.saveSetting(ctx, v, node); err != nil {
				return err
			}
		}
		for _, s := range secrets {
			var err error
			if s.remove {
				err = s.secret.Delete(ctx, q.c.o.Executor)
			} else {
				err = s.secret.Store(ctx, q.c.o.Executor, s.value)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// Hint is the help of a setting on its integration page, where the description would refer to the CLI or to other keys.
func (v *view) Hint(name string) string { return v.q.texts.lines["hint."+name] }

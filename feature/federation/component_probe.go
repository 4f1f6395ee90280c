package federation

import (
	"context"
	"slices"
	"strings"

	"muster/fsm/cluster"
	"muster/internal/draft"
	"muster/internal/operation"
)

// ComponentReport is the output of component.test. Unlike component.list it reveals no secrets.
type ComponentReport struct {
	operation.Sentence
	operation.Verdict
	Components []ComponentState `json:"components"`
}

// ComponentState describes one component domain.
type ComponentState struct {
	Domain string `json:"domain"`
	OK     bool   `json:"ok"`
	Result string `json:"result"`
}

// opComponentTest checks what the cluster can check: components open the connection themselves.
func (f *Feature) opComponentTest(ctx context.Context, _ *operation.None) (*ComponentReport, error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	var listeners []string
	for _, n := range cluster.Nodes(f.r.State()) {
		for _, name := range []string{"component", "component-tls"} {
			if address := n.Addrs[name]; address != "" {
				listeners = append(listeners, address)
			}
		}
	}
	connected := f.connected(ctx)
	out := &ComponentReport{Text: textComponentListeners.Text(strings.Join(listeners, ", ")), Components: []ComponentState{}}
	for entry := range strings.FieldsSeq(f.r.Live().With(draft.Settings(ctx)).String(componentDomains)) {
		name, _, _ := strings.Cut(entry, "#")
		domain := normalDomain(name)
		c := ComponentState{Domain: domain}
		switch i := slices.IndexFunc(connected, func(c Component) bool { return c.Domain == domain }); {
		case f.r.IsLocalDomain(domain):
			c.Result = "this is an IM domain of the cluster; choose another name"
		case i >= 0:
			c.OK, c.Result = true, "connected to "+connected[i].Node
		case len(listeners) == 0:
			c.Result = "no node accepts component connections"
		case f.Component(domain) == "":
			c.OK, c.Result = true, "the domain is available; the component can connect after you save"
		default:
			c.Result = "not connected; check that the component is running and has the right secret"
		}
		out.Failed = out.Failed || !c.OK
		out.Components = append(out.Components, c)
	}
	if len(listeners) == 0 {
		out.Text = textComponentNoListener.Text()
	}
	return out, nil
}

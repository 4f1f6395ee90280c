package operate

import (
	"context"
	"errors"
	"slices"

	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
)

func (o *Operator) listSettings(ctx context.Context, in *adminapi.OnNode) ([]adminapi.Setting, error) {
	return o.Settings(ctx, in.Node)
}

func (o *Operator) getSetting(ctx context.Context, in *adminapi.SettingOnNode) (adminapi.Setting, error) {
	all, err := o.Settings(ctx, in.Node)
	if err != nil {
		return adminapi.Setting{}, err
	}
	i := slices.IndexFunc(all, func(s adminapi.Setting) bool { return s.Name == in.Name })
	if i < 0 {
		return adminapi.Setting{}, fault.New(fault.NotFound, "admin.setting", in.Name, "there is no setting "+in.Name)
	}
	return all[i], nil
}

// Settings returns all settings with their values on a node, or with the cluster's if node is "".
func (o *Operator) Settings(ctx context.Context, node string) ([]adminapi.Setting, error) {
	var id uint32
	if node != "" {
		var err error
		if id, err = o.nodeID(node); err != nil {
			return nil, err
		}
	}
	o.current(ctx)
	var out []adminapi.Setting
	for _, d := range config.All() {
		value, source, _ := config.Effective(o.p.State, d.Name, id)
		out = append(out, adminapi.Setting{Declaration: d, Value: value, Source: source, InWords: d.Words(value)})
	}
	return out, nil
}

// scope returns the node of a setting's value; 0 for the cluster's.
func (o *Operator) scope(node string) (uint32, error) {
	if node == "" {
		return 0, nil
	}
	return o.nodeID(node)
}

func (o *Operator) setSetting(ctx context.Context, in *adminapi.SetSetting) (adminapi.Done, error) {
	if _, ok := http.ConditionOf(ctx); ok && in.Body.Node != in.TagNode {
		return adminapi.Done{}, fault.New(fault.BadRequest, "admin.match", in.Body.Node, "with If-Match, the URL must also name the node: ?node="+in.Body.Node)
	}
	id, err := o.scope(in.Body.Node)
	if err != nil {
		return adminapi.Done{}, err
	}
	value, err := config.Prepare(in.Name, in.Body.Value)
	if err := errors.Join(o.known(in.Name), err); err != nil {
		return adminapi.Done{}, err
	}
	done, err := o.change(ctx, config.SetEntry(in.Name, value, id))
	if err == nil {
		done.Warning = config.DomainWarning(o.pending(ctx), in.Name, value)
	}
	return done, err
}

// known says why the cluster cannot change the setting yet.
func (o *Operator) known(name string) error {
	info, _ := cluster.Get(o.p.State)
	return fault.Reword(config.CheckVersion(name, info.Version))
}

func (o *Operator) resetSetting(ctx context.Context, in *adminapi.SettingOnNode) (adminapi.Done, error) {
	id, err := o.scope(in.Node)
	if err != nil {
		return adminapi.Done{}, err
	}
	if err := errors.Join(config.CheckName(in.Name), o.known(in.Name)); err != nil {
		return adminapi.Done{}, err
	}
	return o.change(ctx, config.ResetEntry(in.Name, id))
}

package adminapi

import "muster/fsm/config"

// ResolveAliases implements operation.Aliased.
func (in *SetSetting) ResolveAliases() { in.Name = config.StoredName(in.Name) }

// ResolveAliases implements operation.Aliased.
func (in *SettingOnNode) ResolveAliases() { in.Name = config.StoredName(in.Name) }

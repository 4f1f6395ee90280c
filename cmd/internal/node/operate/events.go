package operate

import (
	"context"
	"time"

	"muster/edges/http"
	"muster/edges/http/adminapi"
)

// Alarms returns the cluster's active alarms, and their history as this node has seen it.
func (o *Operator) Alarms(context.Context) (adminapi.Alarms, error) {
	return adminapi.Alarms{Node: o.p.Name, Active: o.p.Alarms.Active(), Silent: o.p.Alarms.Silent(), History: o.p.Alarms.History()}, nil
}

// events returns the current value of each event of the stream.
func (o *Operator) events(ctx context.Context) ([]http.Event, error) {
	status, err := o.Status(ctx)
	if err != nil {
		return nil, err
	}
	alarms, err := o.Alarms(ctx)
	if err != nil {
		return nil, err
	}
	ha, err := o.HA(ctx)
	ha.Time = time.Time{} // or every poll would look like a change
	return []http.Event{{Name: "alarms", Data: alarms}, {Name: "ha", Data: ha}, {Name: "status", Data: status}}, err
}

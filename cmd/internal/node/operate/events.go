package operate

import (
	"context"
	"time"

	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/internal/operation"
)

// Operations that monitoring systems poll or follow.
var (
	AlarmList = declare("alarm.list", "GET /alarms", operation.Reader, "List active and recent alarms.",
		plain((*Operator).Alarms))
	ClusterEvents = declare("cluster.events", "GET /events", operation.Reader, "Stream status, ha and alarms as server-sent events whenever they change. Reconnect when the stream ends.",
		plain((*Operator).events), produces(http.EventStream))
)

// Alarms returns this node's active alarms and their history.
func (o *Operator) Alarms(context.Context) (adminapi.Alarms, error) {
	return adminapi.Alarms{Node: o.p.Name, Active: o.p.Alarms.Active(), History: o.p.Alarms.History()}, nil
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

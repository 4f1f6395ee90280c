package simulation

import (
	"maps"
	"slices"
	"time"
)

// featureFamilies returns the verbs of the features that the model covers in part or not at all. Their log entries still
// meet faults, renames and the comparison of replicas. Each verb creates what it needs, so that one step is enough.
func featureFamilies() []family {
	return []family{
		{"clients", []verb{
			{"save", 1, preparing, takes(aUser, keyOf(clientData)), (*world).saveData},
			{"publish", 1, 0, takes(aUser), (*world).publish},
			{"share", 1, preparing, takes(aUser, aUser), (*world).share},
			{"call", 1, 0, takes(aUser, aUser), (*world).call},
			{"group-chat", 1, 0, takes(aUser, aUser), (*world).groupChat},
			{"follow", 1, 0, takes(aUser), (*world).follow},
			{"acknowledge", 1, 0, takes(aUser, aUser), (*world).askAcknowledgement},
			{"group-room", 1, 0, takes(aUser, aUser), (*world).groupRoom},
			{"retract-file", 1, 0, takes(aUser), (*world).retractFile},
			{"report-spam", 1, 0, nil, (*world).reportSpam},
		}},
		{"duties", []verb{
			{"take-duty", 2, preparing, takes(aUser), (*world).takeDuty},
			{"ask-duty", 3, 0, takes(aUser), (*world).askDuty},
			{"end-duty", 1, 0, takes(aUser), (*world).endDuty},
		}},
		{"grants", []verb{
			{"obtain", 2, preparing, takes(aUser, keyOf(issuers)), (*world).obtain},
		}},
		{"administration", []verb{
			{"provision", 2, preparing, takes(aUser, keyOf(userTasks)), (*world).provision},
			{"take-down", 1, 0, takes(aUser), (*world).takeDown},
			{"operate", 2, preparing, takes(keyOf(clusterTasks)), (*world).operate},
		}},
		{"integrations", []verb{
			{"integrate", 1, preparing, takes(keyOf(integrations)), (*world).integrate},
		}},
	}
}

// featureState is what the verbs of featureFamilies remember.
type featureState struct {
	grants    []*grant
	published bool                // an account has had a private PEP node
	askers    map[string]*account // by the room of their conversation with the duty

	followings       []following
	acknowledgements []acknowledgement
}

func (w *world) checkFeatures(report reporter) {
	w.checkGrants(report)
	w.readPrivateNodes(report)
	w.checkDepartments(report)
}

func keyOf[T any](table map[string]T) *argument {
	return &argument{values: slices.Sorted(maps.Keys(table))}
}

// undisturbed reports whether no fault can interrupt the next requests.
func (w *world) undisturbed() bool { return w.scheduled == 0 && w.calmFor(time.Second) }

// operator runs operations on a cluster. Its methods report success.
type operator struct {
	w *world
	c *cluster
}

func (o operator) run(operation string, in input) bool { return o.query(operation, in, nil) }

func (o operator) query(operation string, in input, out any) bool {
	return o.w.do(o.c, operation, in, out) == nil
}

// runRow runs a bulk operation with one row, whose refusal is part of the result.
func (o operator) runRow(operation string, row input) bool {
	var outcomes []struct{ Code, Text string }
	ok := o.query(operation, input{"body": []input{row}}, &outcomes)
	o.w.notef("result: %v", outcomes)
	return ok && len(outcomes) == 1 && outcomes[0].Code == ""
}

func (o operator) set(name, value string) bool { return o.run("settings.set", setting(name, value)) }

func (o operator) reset(name string) bool { return o.run("settings.reset", input{"Name": name}) }

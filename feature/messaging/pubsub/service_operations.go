package pubsub

import (
	"context"
	"strings"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
)

func (f *Feature) serviceOperations() []operation.Operation {
	return []operation.Operation{
		operation.New("pubsub.service-list", operation.Reader, "List the nodes of the pubsub service, without their content.", f.opServiceList),
		operation.New("pubsub.service-show", operation.HelpDesk, "Show the configuration, affiliations and subscriptions of a pubsub service node.", f.opServiceShow),
		operation.New("pubsub.service-affiliation", operation.Administrator, "Set a JID's affiliation with a pubsub service node: owner, publisher, member, outcast or none.", f.opServiceAffiliation, operation.Changes),
		operation.New("pubsub.service-delete", operation.Administrator, "Delete a pubsub service node with all its items and subscriptions.", f.opServiceDelete, operation.Changes,
			operation.Destroys("This permanently deletes the pubsub node with all its items and subscriptions.")),
	}
}

// defaultRows is the length of a list without --limit, and maxRows the greatest length.
const defaultRows, maxRows = 200, 10_000

func rows(limit int) int {
	if limit <= 0 {
		return defaultRows
	}
	return min(limit, maxRows)
}

// ServiceQuery selects service nodes.
type ServiceQuery struct {
	Search string `json:"search" label:"Search text" optional:"" help:"List only nodes whose service, name, title or creator contains this text."`
	Limit  int    `json:"limit" label:"Maximum number of results" optional:"" help:"Maximum number of nodes. Default: 200."`
}

// ServiceNodeList is the result of pubsub.service-list.
type ServiceNodeList struct {
	Nodes []ServiceNodeLine `json:"nodes"`
	operation.Overflow
}

// ServiceNodeLine is one service node.
type ServiceNodeLine struct {
	Service string `json:"service"`
	Node    string `json:"node"`
	Title   string `json:"title"`
	Creator string `json:"creator"` // empty: deleted
	Access  string `json:"access"`
	Items   int    `json:"items"`
	JIDs    int    `json:"jids"` // subscribed or affiliated
}

func (f *Feature) opServiceList(_ context.Context, in *ServiceQuery) (*ServiceNodeList, error) {
	r, out, search := f.reg.Router().State(), &ServiceNodeList{Nodes: []ServiceNodeLine{}}, strings.ToLower(in.Search)
	state.ServiceNodes(r, jid.JID{}, state.ServiceNode{}, func(at state.ServiceNode) bool {
		n, ok := state.GetNode(r, at.Service, at.Name)
		line := ServiceNodeLine{Service: at.Service.String(), Node: n.Name, Title: n.Config.Get(state.Title), Creator: n.Creator.String(),
			Access: n.Config.Get(state.AccessModel), Items: n.Items, JIDs: at.Listed}
		if !ok || !strings.Contains(strings.ToLower(strings.Join([]string{line.Service, line.Node, line.Title, line.Creator}, "\n")), search) {
			return true
		}
		if out.More = len(out.Nodes) == rows(in.Limit); !out.More {
			out.Nodes = append(out.Nodes, line)
		}
		return !out.More
	})
	return out, nil
}

// ServiceNodeName names a service node.
type ServiceNodeName struct {
	Service string `json:"service" label:"Pubsub service JID" arg:"" help:"Domain of the service, such as pubsub.example.com."`
	Node    string `json:"node" label:"Node" arg:"" help:"Name of the node, as shown by muster pubsub service-list."`
}

// serviceNode returns the node that an administrator named. It may belong to a service that is turned off.
func serviceNode(r fsm.Reader, op, service, node string) (jid.JID, state.Node, error) {
	j, err := jid.Parse(service)
	if err != nil || !j.IsDomain() {
		return j, state.Node{}, fault.New(fault.BadRequest, op, service, "invalid service; expected a domain such as pubsub.example.com")
	}
	n, ok := state.GetNode(r, j, node)
	if !ok {
		return j, n, fault.New(fault.NotFound, op, node, j.String()+" has no node "+node+"; see muster pubsub service-list")
	}
	return j, n, nil
}

// ServiceNodeQuery is the input of pubsub.service-show.
type ServiceNodeQuery struct {
	Service string `json:"service" label:"Pubsub service JID" arg:"" help:"Domain of the service, such as pubsub.example.com."`
	Node    string `json:"node" label:"Node" arg:"" help:"Name of the node, as shown by muster pubsub service-list."`
	Limit   int    `json:"limit" label:"Maximum number of results" optional:"" help:"Maximum number of affiliations, and of subscriptions. Default: 200."`
}

// ServiceNodeDetails is the result of pubsub.service-show.
type ServiceNodeDetails struct {
	Node          string             `json:"node"`
	Creator       string             `json:"creator"`
	Items         int                `json:"items"`
	Bytes         int                `json:"bytes"`
	Options       []OptionLine       `json:"options"`
	Affiliations  []AffiliationLine  `json:"affiliations"`
	Subscriptions []SubscriptionLine `json:"subscriptions"`
	operation.Overflow
}

// OptionLine is one option of a node's configuration.
type OptionLine struct {
	Option string `json:"option"`
	Value  string `json:"value"`
}

// AffiliationLine is one affiliation.
type AffiliationLine struct {
	JID         string `json:"jid"`
	Affiliation string `json:"affiliation"`
}

// SubscriptionLine is one subscription.
type SubscriptionLine struct {
	JID          string `json:"jid"`
	Subscription string `json:"subscription"`
}

func (f *Feature) opServiceShow(_ context.Context, in *ServiceNodeQuery) (*ServiceNodeDetails, error) {
	r, limit := f.reg.Router().State(), rows(in.Limit)
	service, n, err := serviceNode(r, "pubsub.service-show", in.Service, in.Node)
	if err != nil {
		return nil, err
	}
	out := &ServiceNodeDetails{Node: n.Name, Creator: n.Creator.String(), Items: n.Items, Affiliations: []AffiliationLine{}, Subscriptions: []SubscriptionLine{}}
	state.Newest(r, service, n.Name, 0, func(it state.Item) bool {
		out.Bytes += len(it.XML)
		return true
	})
	for _, o := range state.Options() {
		out.Options = append(out.Options, OptionLine{o.Name, n.Config.Get(o.Name)})
	}
	state.ScanListed(r, service, n.Name, "", func(p state.Person) bool {
		if p.Affiliation != "none" {
			out.Affiliations = append(out.Affiliations, AffiliationLine{p.JID.String(), p.Affiliation})
		}
		for _, s := range p.Subscriptions {
			out.Subscriptions = append(out.Subscriptions, SubscriptionLine{s.JID.String(), s.String()})
		}
		return true
	})
	out.More = len(out.Affiliations) > limit || len(out.Subscriptions) > limit
	out.Affiliations, out.Subscriptions = out.Affiliations[:min(len(out.Affiliations), limit)], out.Subscriptions[:min(len(out.Subscriptions), limit)]
	return out, nil
}

// Confirmation is the result of a change to a service node.
type Confirmation struct {
	operation.Sentence
}

var (
	textAffiliated = phrase.New("pubsub.affiliated", "The affiliation of %s with pubsub node %s is now %s.")
	textDeleted    = phrase.New("pubsub.deleted", "Deleted pubsub node %s.")
)

// ServiceAffiliation is the input of pubsub.service-affiliation.
type ServiceAffiliation struct {
	Service     string `json:"service" label:"Pubsub service JID" arg:"" audited:"" help:"Domain of the service, such as pubsub.example.com."`
	Node        string `json:"node" label:"Node" arg:"" audited:"" help:"Name of the node, as shown by muster pubsub service-list."`
	JID         string `json:"jid" label:"JID" arg:"" account:"any" also:"former,federated,domain" help:"Bare JID of a local user, a federated user or a component. To ban all users of a remote domain, give the domain and the affiliation outcast."`
	Affiliation string `json:"affiliation" label:"Affiliation" arg:"" enum:"owner,publisher,member,outcast,none" help:"New affiliation."`
}

func (f *Feature) opServiceAffiliation(ctx context.Context, in *ServiceAffiliation) (*Confirmation, error) {
	const op = "pubsub.service-affiliation"
	service, n, err := serviceNode(f.reg.Router().State(), op, in.Service, in.Node)
	if err != nil {
		return nil, err
	}
	who, err := jid.Parse(in.JID)
	if err != nil {
		return nil, fault.New(fault.BadRequest, op, in.JID, "invalid JID; expected a form such as alice@example.com")
	}
	return &Confirmation{operation.Sentence{Text: textAffiliated.Text(who.Bare().String(), n.Name, in.Affiliation)}}, f.reg.Router().Propose(ctx, state.AffiliateEntry(service, n.Name, who, in.Affiliation))
}

func (f *Feature) opServiceDelete(ctx context.Context, in *ServiceNodeName) (*Confirmation, error) {
	service, n, err := serviceNode(f.reg.Router().State(), "pubsub.service-delete", in.Service, in.Node)
	if err != nil {
		return nil, err
	}
	return &Confirmation{operation.Sentence{Text: textDeleted.Text(n.Name)}}, f.reg.Router().Propose(ctx, state.DeleteEntry(service, n.Name))
}

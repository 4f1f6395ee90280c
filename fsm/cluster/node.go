package cluster

import (
	"crypto/sha256"
	"encoding/binary"
	"regexp"
	"slices"
	"strconv"
	"time"

	"muster/fsm"
	"muster/fsm/cluster/clusterpb"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/log"
)

var (
	nodeName    = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$`)
	groupName   = regexp.MustCompile(`^[A-Za-z0-9_-]{1,128}$`)
	serviceName = regexp.MustCompile(`^[a-z0-9][a-z0-9._/-]{0,63}$`)
	clusterID   = regexp.MustCompile(`^[A-Za-z0-9-]{1,64}$`)
)

func initCluster(tx *fsm.Tx, body *clusterpb.Init) error {
	if err := checkInit(tx, body); err != nil {
		return err
	}
	if err := checkFirstMember(log.ClusterVersion(body.Version), body.Node); err != nil {
		return err
	}
	former := Nodes(tx)
	row, restored := InfoTable.Get(tx, fsm.None{})
	if !restored {
		config.RecordOrigin(tx, log.ClusterVersion(body.Version))
	}
	row.Id, row.Name, row.CaCert = body.Id, body.Name, body.CaCert
	row.Created, row.Balance = tx.Time().UnixNano(), nil
	row.LastNode++
	row.Publisher = row.LastNode
	putVersion(tx, row, body.Version) // the modules see which releases the backup's nodes ran
	if restored {
		deleteAllNodes(tx)
	}
	rememberNames(tx, log.ClusterVersion(body.Version), former...)
	tx.ForgetJumps() // a restore has its own grace period
	addMember(tx, row.LastNode, body.Node)
	assignAllUsers(tx) // no call to reconcileFailovers is needed: no node has started yet, so there are no failovers
	tx.SetResult(binary.BigEndian.AppendUint32(nil, row.LastNode))
	return nil
}

// putVersion saves the row with a cluster version, and has the modules migrate. When an existing cluster first reaches version 6 or later,
// putVersion also records the time. feature/compliance uses that time to report a gap in older compliance records.
func putVersion(tx *fsm.Tx, row *clusterpb.InfoRow, version uint32) {
	if row.Version != 0 && row.Version < 6 && version >= 6 {
		row.Upgraded = tx.Time().UnixNano()
	}
	from := log.ClusterVersion(row.Version)
	row.Version = version
	InfoTable.Put(tx, fsm.None{}, row)
	tx.SetVersion(log.ClusterVersion(version))
	for _, m := range tx.Modules() {
		if m.Upgraded != nil {
			m.Upgraded(tx, from, log.ClusterVersion(version))
		}
	}
	if log.ClusterVersion(version) >= log.RenameIndexes {
		tx.BuildMentions()
	}
}

func checkInit(tx *fsm.Tx, body *clusterpb.Init) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "cluster.init", body.Id, text) }
	info, exists := Get(tx)
	switch {
	case exists && (body.Replaces == "" || body.Replaces != info.ID):
		return refuse(fault.Conflict, "there is a cluster already")
	case !exists && body.Replaces != "":
		return refuse(fault.NotFound, "there is no restored state to take over")
	case !clusterID.MatchString(body.Id) || exists && body.Id == info.ID:
		return refuse(fault.BadRequest, "a cluster needs a new id of letters, digits and hyphens")
	case len(body.Name) > 128:
		return refuse(fault.NotAcceptable, "the name is longer than 128 bytes")
	case len(body.CaCert) > maxCA:
		return refuse(fault.TooLarge, "the CA certificate is too large")
	case body.Version < uint32(max(log.OldestVersion, tx.Version())) || body.Version > body.Node.GetNewestVersion():
		return refuse(fault.NotAcceptable, "the node cannot run this cluster version")
	}
	return checkMember("cluster.init", body.Node)
}

func checkMember(op string, m *clusterpb.Member) error {
	if m == nil || !nodeName.MatchString(m.Name) {
		return fault.New(fault.BadRequest, op, m.GetName(), "a node name is 1 to 128 letters, digits, dots, hyphens and underscores")
	}
	if m.ClusterAddr == "" || len(m.ClusterAddr) > maxAddr || len(m.Software) > maxReason {
		return fault.New(fault.BadRequest, op, m.Name, "a node needs a cluster address")
	}
	return checkAddrs(op, m.Name, m.Addrs)
}

func checkAddrs(op, subject string, addrs []*clusterpb.Addr) error {
	if len(addrs) > maxAddrs {
		return fault.New(fault.TooLarge, op, subject, "too many addresses")
	}
	for _, a := range addrs {
		if len(a.Name) > maxAddr || len(a.Addr) > maxAddr {
			return fault.New(fault.NotAcceptable, op, subject, "an address is too long")
		}
	}
	return nil
}

// deleteAllNodes runs when a backup is restored. It deletes the nodes of the cluster that was backed up, and all data
// about them. Afterwards no user has a home node.
func deleteAllNodes(tx *fsm.Tx) {
	for _, t := range []fsm.AnyTable{NodeTable, GroupTable, TokenTable, StoppedTable, OverrideTable, SecretTable, usersByNodeTable, countTable, historyTable} {
		t.Bytes().DeleteAll(tx)
	}
	for user := range AssignmentTable.Keys(tx) {
		AssignmentTable.Put(tx, user, &clusterpb.AssignmentRow{Revision: tx.Index()})
		addCounts(tx, 0, asHome, 1)
	}
}

// assignAllUsers gives every user a home node after a backup is restored. It does so even if administrators normally
// assign users manually, because the restored cluster has only one node to choose from.
func assignAllUsers(tx *fsm.Tx) {
	for _, user := range slices.Collect(AssignmentTable.Keys(tx)) {
		assignHome(tx, user, chooseHome(tx))
	}
}

// addMember stores a new node and puts it into a redundancy group. It prefers the first group with a single node, then
// the first empty group, and otherwise creates a group. A witness (a node that votes but serves no clients) joins no
// group.
func addMember(tx *fsm.Tx, id uint32, m *clusterpb.Member) {
	now := tx.Time().UnixNano()
	row := &clusterpb.NodeRow{
		Name: m.Name, ClusterAddr: m.ClusterAddr, Revision: tx.Index(),
		Software: m.Software, NewestVersion: m.NewestVersion, Joined: now, Since: now, Site: m.Site, Witness: m.Witness,
	}
	if m.Witness { // store no listener addresses for a witness, so that no client is directed to it
		NodeTable.Put(tx, id, row)
		return
	}
	g := groupForNewNode(tx)
	row.Addrs, row.Group = m.Addrs, g.Name
	NodeTable.Put(tx, id, row)
	g.Nodes = append(g.Nodes, id)
	saveGroup(tx, g)
	for _, member := range g.Nodes {
		repairBackups(tx, member)
	}
	if m.Site != "" {
		spreadBackups(tx)
	}
}

func groupForNewNode(tx *fsm.Tx) Group {
	groups := Groups(tx)
	for members := 1; members >= 0; members-- {
		for _, g := range groups {
			if len(g.Nodes) == members {
				return g
			}
		}
	}
	for i := 1; ; i++ {
		name := "group-" + strconv.Itoa(i)
		if !GroupTable.Has(tx, name) {
			return Group{Name: name, HA: true}
		}
	}
}

func saveGroup(tx *fsm.Tx, g Group) {
	GroupTable.Put(tx, g.Name, &clusterpb.GroupRow{Nodes: g.Nodes, Ha: g.HA})
}

func setVersion(tx *fsm.Tx, body *clusterpb.VersionSet) error {
	row, ok := InfoTable.Get(tx, fsm.None{})
	if !ok {
		return noCluster("cluster.version")
	}
	if body.Version <= row.Version {
		return fault.New(fault.Conflict, "cluster.version", "", "the cluster version is "+strconv.Itoa(int(row.Version))+" already and never falls")
	}
	for _, n := range Nodes(tx) {
		if uint32(n.NewestVersion) < body.Version {
			return fault.New(fault.NotAcceptable, "cluster.version", n.Name, "this node cannot run that version; upgrade it first")
		}
	}
	putVersion(tx, row, body.Version)
	return nil
}

func noCluster(op string) error {
	return fault.New(fault.NotFound, op, "", "there is no cluster yet; run `muster cluster init`")
}

func noNode(op string, id uint32) error {
	return fault.New(fault.NotFound, op, strconv.FormatUint(uint64(id), 10), "no such node")
}

func addToken(tx *fsm.Tx, body *clusterpb.Token) error {
	if len(body.Hash) != sha256.Size || body.Expires <= tx.Time().UnixNano() {
		return fault.New(fault.BadRequest, "node.token", "", "a token needs a SHA-256 hash and an expiry to come")
	}
	count := 0
	for hash, row := range TokenTable.All(tx) {
		if row.Expires <= tx.Time().UnixNano() {
			TokenTable.Delete(tx, hash)
		} else {
			count++
		}
	}
	if count >= MaxTokens {
		return fault.New(fault.TooLarge, "node.token", "", "too many join tokens are valid; wait until some expire")
	}
	TokenTable.Put(tx, body.Hash, &clusterpb.TokenRow{Expires: body.Expires})
	return nil
}

func joinNode(tx *fsm.Tx, e *log.Entry, body *clusterpb.Join) error {
	if err := checkMember("node.join", body.Node); err != nil {
		return err
	}
	if err := checkMemberSite("node.join", tx.Version(), body.Node); err != nil {
		return err
	}
	refuse := func(code fault.Code, text string) error { return fault.New(code, "node.join", body.Node.Name, text) }
	row, initialized := InfoTable.Get(tx, fsm.None{})
	token, known := TokenTable.Get(tx, body.TokenHash)
	switch {
	case !initialized:
		return noCluster("node.join")
	case !known:
		return refuse(fault.Unauthorized, "the join token is unknown or used up; make a new one with `muster node token`")
	case token.Expires <= tx.Time().UnixNano():
		return refuse(fault.Unauthorized, "the join token has expired; make a new one with `muster node token`")
	case body.Node.NewestVersion < row.Version:
		return refuse(fault.NotSupported, "the node's release is too old for this cluster; install a newer one")
	}
	nodes := Nodes(tx)
	for _, n := range nodes {
		if n.Name == body.Node.Name {
			return refuse(fault.Conflict, "a member has this name; choose another, or remove that node first")
		}
	}
	switch serving := len(Serving(nodes)); {
	case body.Node.Witness && serving < len(nodes):
		return refuse(fault.Conflict, "the cluster already has a witness; remove it first with `muster node remove`")
	case !body.Node.Witness && serving >= MaxNodes:
		return refuse(fault.TooLarge, "the cluster has all the nodes that it may have")
	}
	TokenTable.Delete(tx, body.TokenHash)
	row.LastNode++
	InfoTable.Put(tx, fsm.None{}, row)
	addMember(tx, row.LastNode, body.Node)
	if !body.Node.Witness {
		orderShare(tx, e.Actor)
	}
	reconcileFailovers(tx, e.Actor)
	tx.SetResult(binary.BigEndian.AppendUint32(nil, row.LastNode))
	return nil
}

func removeNode(tx *fsm.Tx, e *log.Entry, body *clusterpb.Remove) error {
	info, ok := Get(tx)
	if !ok {
		return noCluster("node.remove")
	}
	n, ok := NodeByID(tx, body.Node)
	if !ok {
		return noNode("node.remove", body.Node)
	}
	if info.Publisher == n.ID {
		return fault.New(fault.NotAllowed, "node.remove", n.Name, "the publisher cannot be removed; run `muster publisher move` first")
	}
	retire(tx, n.ID, e.Actor)
	rememberNames(tx, tx.Version(), n)
	NodeTable.Delete(tx, n.ID)
	OverrideTable.Delete(tx, n.ID)
	StoppedTable.Range(tx).Under(n.ID).Delete(tx)
	leaveGroup(tx, n)
	evict(tx, n.ID)
	raisePlacementEpoch(tx, info.Publisher)
	reconcileFailovers(tx, e.Actor)
	return nil
}

// retire marks a node as down just before it is removed from the cluster. Any users that it was serving as a backup
// node then return to their home nodes.
func retire(tx *fsm.Tx, id uint32, by string) {
	row, _ := loadNode(tx, "node.remove", id)
	row.Up, row.Failover, row.Incarnation = false, nil, 0 // make the node look as if it never started, so that reconcileFailovers begins no failover for it
	NodeTable.Put(tx, id, row)
	reconcileFailovers(tx, by)
}

func leaveGroup(tx *fsm.Tx, n Node) {
	if g, ok := GroupByName(tx, n.Group); ok {
		g.Nodes = without(g.Nodes, n.ID)
		saveGroup(tx, g)
	}
}

func without(ids []uint32, id uint32) []uint32 {
	var out []uint32
	for _, have := range ids {
		if have != id {
			out = append(out, have)
		}
	}
	return out
}

// loadNode loads a node's row for an update.
func loadNode(tx *fsm.Tx, op string, id uint32) (*clusterpb.NodeRow, error) {
	row, ok := NodeTable.Get(tx, id)
	if !ok {
		return nil, noNode(op, id)
	}
	return row, nil
}

func startNode(tx *fsm.Tx, e *log.Entry, body *clusterpb.Start) error {
	row, err := loadNode(tx, "node.start", body.Node)
	if err != nil {
		return err
	}
	if info, _ := Get(tx); body.NewestVersion < uint32(info.Version) {
		return fault.New(fault.NotSupported, "node.start", row.Name, "the node's release is too old for this cluster; install a newer one")
	}
	if len(body.Software) > maxReason {
		return fault.New(fault.BadRequest, "node.start", row.Name, "the release name is too long")
	}
	wasUp := row.Up
	if !wasUp {
		row.Since = tx.Time().UnixNano()
	}
	// Every start of the node's process needs a new identifier (Incarnation). Normally the log index is used. Entries
	// in one batch share a log index, so a second start in that batch takes the previous identifier plus one.
	row.Incarnation = max(tx.Index(), row.Incarnation+1)
	row.Up, row.Revision = true, tx.Index()
	row.Software, row.NewestVersion = body.Software, body.NewestVersion
	NodeTable.Put(tx, body.Node, row)
	reconcileFailovers(tx, e.Actor)
	if n, _ := NodeByID(tx, body.Node); n.Failover != nil && !wasUp {
		record(tx, n.ID, n.Name, StartedAgain, n.Failover.Cause, e.Actor, "")
	}
	tx.SetResult(binary.BigEndian.AppendUint64(nil, row.Incarnation))
	return nil
}

func downNode(tx *fsm.Tx, e *log.Entry, body *clusterpb.Down) error {
	row, err := loadNode(tx, "node.down", body.Node)
	if err != nil {
		return err
	}
	if row.Incarnation != body.Incarnation {
		return fault.New(fault.Stale, "node.down", row.Name, "the node has started again since")
	}
	if !row.Up {
		return nil
	}
	cause := PeerDown
	if e.Node == body.Node { // the node reported its own shutdown
		cause = PeerShutdown
	}
	row.Up, row.Revision, row.Since = false, tx.Index(), tx.Time().UnixNano()
	failOverDownNode(tx, body.Node, row, cause, e.Actor)
	NodeTable.Put(tx, body.Node, row)
	reconcileFailovers(tx, e.Actor)
	return nil
}

func updateNode(tx *fsm.Tx, body *clusterpb.Update) error {
	row, err := loadNode(tx, "node.update", body.Node)
	if err != nil {
		return err
	}
	if len(body.ClusterAddr) > maxAddr {
		return fault.New(fault.NotAcceptable, "node.update", row.Name, "the address is too long")
	}
	if err := checkAddrs("node.update", row.Name, body.Addrs); err != nil {
		return err
	}
	if body.ClusterAddr != "" {
		row.ClusterAddr = body.ClusterAddr
	}
	if !row.Witness {
		row.Addrs = body.Addrs
	}
	NodeTable.Put(tx, body.Node, row)
	return nil
}

func movePublisher(tx *fsm.Tx, body *clusterpb.Publisher) error {
	row, ok := InfoTable.Get(tx, fsm.None{})
	if !ok {
		return noCluster("publisher.move")
	}
	if _, err := loadServing(tx, "publisher.move", body.Node, "be the publisher"); err != nil {
		return err
	}
	row.Publisher = body.Node
	InfoTable.Put(tx, fsm.None{}, row)
	return nil
}

// The log handlers below store three kinds of data: an administrator's override of a node's startup checks, the
// services stopped on a node, and encrypted secrets.

func setOverride(tx *fsm.Tx, body *clusterpb.Override) error {
	if _, err := loadNode(tx, "gate.override", body.Node); err != nil {
		return err
	}
	if len(body.Reason) > maxReason {
		return fault.New(fault.NotAcceptable, "gate.override", "", "the reason is too long")
	}
	if time.Unix(0, body.Until).After(tx.Time()) {
		OverrideTable.Put(tx, body.Node, &clusterpb.OverrideRow{Until: body.Until, Reason: body.Reason})
	} else {
		OverrideTable.Delete(tx, body.Node)
	}
	return nil
}

func setService(tx *fsm.Tx, body *clusterpb.Service) error {
	if _, err := loadNode(tx, "service.set", body.Node); err != nil {
		return err
	}
	if !serviceName.MatchString(body.Service) {
		return fault.New(fault.BadRequest, "service.set", body.Service, "malformed service name")
	}
	key := nodeService{body.Node, body.Service}
	if !body.Stopped {
		StoppedTable.Delete(tx, key)
		return nil
	}
	if StoppedTable.Range(tx).Under(body.Node).Count() >= maxStopped {
		return fault.New(fault.TooLarge, "service.set", body.Service, "too many services are stopped on this node")
	}
	StoppedTable.Add(tx, key)
	return nil
}

func putSecret(tx *fsm.Tx, body *clusterpb.Secret) error {
	if !nodeName.MatchString(body.Name) {
		return fault.New(fault.BadRequest, "secret.put", body.Name, "malformed name of a secret")
	}
	if body.Name == recoveryVariable && tx.Version() >= log.Variables {
		putVariable(tx, body.Name, string(body.Sealed))
		return nil
	}
	if len(body.Sealed) == 0 {
		SecretTable.Delete(tx, body.Name)
		return nil
	}
	full := !SecretTable.Has(tx, body.Name) && SecretTable.Range(tx).Count() >= MaxSecrets
	if full || len(body.Sealed) > MaxSecret {
		return fault.New(fault.TooLarge, "secret.put", body.Name, "the secret is too large, or there are too many")
	}
	SecretTable.Put(tx, body.Name, body.Sealed)
	return nil
}

package modules

import (
	"muster/auth/names"
	"muster/feature/clients/bookmarks"
	"muster/feature/clients/devices"
	"muster/feature/clients/disco"
	"muster/feature/clients/entitytime"
	"muster/feature/clients/jabber"
	"muster/feature/clients/ping"
	"muster/feature/clients/private"
	softwareversion "muster/feature/clients/version"
	"muster/feature/compliance"
	"muster/feature/compliance/abuse"
	"muster/feature/compliance/journal"
	"muster/feature/compliance/postgres"
	complianceserver "muster/feature/compliance/server"
	"muster/feature/compliance/walls"
	"muster/feature/contacts/blocking"
	blockingstate "muster/feature/contacts/blocking/state"
	"muster/feature/contacts/following"
	"muster/feature/contacts/roster"
	"muster/feature/contacts/search"
	"muster/feature/contacts/vcard"
	"muster/feature/federation"
	"muster/feature/federation/remote"
	"muster/feature/federation/sipfederation"
	"muster/feature/filetransfer/bytestreams"
	"muster/feature/filetransfer/files"
	"muster/feature/identity/account"
	"muster/feature/identity/aliases"
	"muster/feature/identity/details"
	"muster/feature/identity/directory"
	usergroups "muster/feature/identity/groups"
	"muster/feature/identity/register"
	"muster/feature/identity/roles"
	"muster/feature/identity/scheme"
	"muster/feature/identity/sso"
	"muster/feature/messaging/acknowledgements"
	"muster/feature/messaging/announcements"
	"muster/feature/messaging/archive"
	"muster/feature/messaging/avatar"
	"muster/feature/messaging/bots"
	"muster/feature/messaging/carbons"
	"muster/feature/messaging/displayed"
	"muster/feature/messaging/duties"
	dutyavailability "muster/feature/messaging/duties/availability"
	dutyconversations "muster/feature/messaging/duties/conversations"
	dutystate "muster/feature/messaging/duties/state"
	"muster/feature/messaging/inbox"
	"muster/feature/messaging/membership"
	"muster/feature/messaging/message"
	"muster/feature/messaging/missed"
	"muster/feature/messaging/multicast"
	"muster/feature/messaging/offline"
	"muster/feature/messaging/pubsub"
	pep "muster/feature/messaging/pubsub/state"
	"muster/feature/messaging/push"
	pushstate "muster/feature/messaging/push/state"
	webpush "muster/feature/messaging/push/web"
	"muster/feature/messaging/rooms"
	"muster/feature/messaging/rooms/groupcalls"
	roomimports "muster/feature/messaging/rooms/imports"
	"muster/feature/messaging/rooms/posters"
	roomstate "muster/feature/messaging/rooms/state"
	"muster/feature/messaging/searchindex"
	"muster/feature/operations/acme"
	"muster/feature/operations/activity"
	"muster/feature/operations/audit"
	"muster/feature/operations/backups"
	backupstate "muster/feature/operations/backups/state"
	"muster/feature/operations/checklist"
	"muster/feature/operations/clock"
	"muster/feature/operations/commands"
	"muster/feature/operations/integrations"
	"muster/feature/operations/jobs"
	"muster/feature/operations/logs"
	"muster/feature/operations/migration"
	"muster/feature/operations/notify"
	"muster/feature/operations/reports"
	"muster/feature/operations/siem"
	"muster/feature/operations/tlssecurity"
	"muster/feature/peering"
	"muster/feature/peering/login"
	"muster/feature/peering/move"
	movestate "muster/feature/peering/move/state"
	"muster/feature/peering/relay"
	"muster/feature/presence"
	"muster/feature/presence/absence"
	"muster/feature/presence/calendar"
	"muster/feature/presence/choices"
	"muster/feature/presence/composed"
	"muster/feature/presence/endpoints"
	"muster/feature/presence/endtime"
	"muster/feature/presence/interruption"
	"muster/feature/presence/last"
	"muster/feature/presence/pws"
	"muster/feature/presence/temporary"
	"muster/feature/records/capture"
	"muster/feature/records/ownerless"
	"muster/feature/telephony/callcontrol"
	"muster/feature/telephony/calls"
	"muster/feature/telephony/cucm"
	"muster/feature/telephony/meeting"
	"muster/feature/telephony/phones"
	"muster/feature/telephony/softphone"
	"muster/feature/telephony/turn"
	"muster/fsm"
	"muster/internal/operation"
	"muster/router"
)

// Features returns what the server can do, a line each: the one list that the
// server, the command line and the tests have. router.Pipeline orders their message handlers.
// release is the software's, which clients may ask for.
func Features(release string) []router.Feature {
	features, _ := assemble(release)
	return features
}

// DeclaredOperations is Operations of Features, for callers that run none of them.
func DeclaredOperations() []operation.Operation {
	_, operations := assemble("")
	return operations
}

func assemble(release string) ([]router.Feature, []operation.Operation) {
	marks, pictures := bookmarks.New(), avatar.New()
	people, staff := search.New(), roles.New()
	cards := vcard.New(pictures)
	waiting, nodes := offline.New(), pubsub.New(marks).Completed(cards)
	chosen := choices.In(pep.PrivateNode(choices.Node))
	absences := absence.New(chosen)
	presences := composed.New(absences, chosen)
	interruptions := interruption.New(presences, chosen, duties.OnCallFor)
	meetings := calendar.New(presences)
	deskPhones := callcontrol.New()
	messages, groups := message.New(archive.Keeps), rooms.New()
	jingleCalls, meetingLinks := calls.New(presences), meeting.New(jabber.ConferencingURL, groups)
	queue := remote.New(movestate.Copied, jingleCalls.FromRemote, messages.PersistFrom, groups.TakeFrom).Observe(nodes.FromRemote).Observe(messages.NoteReturned).OnBounce(messages.Bounced)
	softphones := softphone.New(queue, jingleCalls.Enabled)
	federated := federation.New(queue).Contacts(roster.Told)
	peers := peering.New()
	sipDomains := sipfederation.New(queue, federated)
	federated.ExcludeSIP(sipDomains.Federates)
	database := postgres.New(backupstate.RestoreWindow)
	records, history := compliance.New().UseStore(database.Store), archive.New().UseExternal(database)
	groups.UseArchive(history)
	uploads := files.New()
	uploads.UseArchive(history)
	records.UseFiles(uploads)
	federated.UseUploads(uploads.URLHosts)
	notifier, backup := notify.New(), backups.New()
	for _, f := range []interface{ UseRecorder(*capture.Recorder) }{messages, groups, queue, uploads, nodes, jingleCalls, softphones} {
		f.UseRecorder(records.Recorder())
	}
	groups.UseAvatars(pictures)
	groups.UseVisibleGroups(people.Groups())
	groups.UseComponents(federated)
	nodes.UseComponents(federated)
	rules, availability := blocking.New(), presence.New(pictures, endtime.Completer{})
	availability.UseAbsences(absences)
	availability.UseChoices(chosen)
	availability.UseRecorder(records.Recorder())
	presences.UseDelivery(availability)
	availability.UseDerived(presences)
	dutyPresence := dutyavailability.New(presences, absences, availability)
	queue.OnSent(availability.Sent)
	rules.OnRules(availability.ApplyRules)
	adHoc := temporary.New(presences, nodes)
	rules.OnRules(adHoc.ApplyRules)
	availability.UseTemporarySubscriptions(adHoc)
	relayed := relay.New(peers, queue, groups, availability, presences)
	accounts := migration.New(groups, uploads).UseExternal(database)
	presences.UsePeers(relayed)
	jingleCalls.UsePeers(relayed)
	federated.UsePeers(relayed)
	sipDomains.UsePeers(relayed)
	relayed.UseFederation(federated)
	people.UsePeers(relayed)
	uploads.UseMesh(relayed)
	rosters := roster.New()
	userGroups := usergroups.New(blockingstate.EachWallGroup, roomstate.EachGroup, dutystate.EachGroup)
	ldap := directory.New(peers, userGroups, directory.Dependents{Walls: []fsm.AnyTable{blockingstate.Walls, blockingstate.PeerWalls}, PushUsers: pushstate.Users})
	staff.UseLDAP(ldap)
	accounts.UseLDAPWalls(ldap.PrepareImport)
	singleSignOn := sso.New(staff.Role, ldap)
	webhooks := bots.New(messages, groups, ldap)
	dutyRooms := dutyconversations.New(groups)
	onCall := duties.New(groups, dutyRooms, messages)
	rosters.UseImportPeers(relayed)
	conversations := inbox.New(groups)
	active, auditLog := activity.New(), audit.New()
	index := aliases.New(relayed)
	all := []router.Feature{
		walls.New(peers), // before the features that read the walls in Setup
		rules,
		complianceserver.New(federated),
		account.New(accountHasData, ldap.CheckNewJID),
		rosters,
		groups,          // before presence: it takes what is for rooms
		multicast.New(), // as well
		adHoc,           // as well: it reads directed presence

		// The extensions of rooms, whose hooks run in this order.
		posters.New(groups, people.Groups()),
		acknowledgements.New(groups, history, records.Recorder()), // before any other MessageStateful: the order of digests is fixed
		dutyRooms,
		groupcalls.New(groups, jingleCalls),
		roomimports.New(groups),

		availability,
		presences,
		dutyPresence,
		absences,
		interruptions,
		meetings,
		endpoints.New(presences),
		phones.New(),
		deskPhones,
		jingleCalls,
		softphones,
		meetingLinks,
		jabber.New(people),
		pws.New(presences),
		messages,
		carbons.New(),
		private.New(marks),
		nodes,
		marks,
		displayed.New(),
		push.New(webpush.New(groups, singleSignOn), interruptions, conversations).UseFederation(federated.Reaches).UsePeers(relayed),
		turn.New(),
		reports.New(),
		abuse.New(),
		journal.New(compliance.Describe, uploads),
		people,
		following.New(people.Groups()),
		details.New(),
		uploads,
		bytestreams.New(),
		accounts,
		pictures,
		cards,
		last.New(),
		ping.New(),
		entitytime.New(),
		softwareversion.New(release),
		register.New(),
		devices.New(),
		history,
		searchindex.New(),
		conversations,
		missed.New(notifier.UserMail(), conversations, interruptions, chosen, nodes),
		membership.New(groups, marks, peers, relayed),
		webhooks,
		onCall,
		announcements.New(),
		records,
		waiting,
		auditLog,
		ownerless.New(groups, auditLog, uploads),
		siem.New(),
		acme.New(),
		notifier,
		backup,
		checklist.New(checklist.Sources{Backups: backup.Unfinished, Alarms: notifier.Unfinished, UploadHosts: uploads.URLHosts, Activity: active}),
		active,
		integrations.New(),
		jobs.New(),
		clock.New(),
		tlssecurity.New(),
		logs.New(),
		userGroups,
		ldap,
		cucm.New(userGroups).UseLDAP(ldap).UsePresence(presences),
		scheme.New(),
		index,
		staff,
		singleSignOn,
		peers,
		relayed,
		login.New(peers),
		move.New(peers, accounts, rosters, relayed, messages).OnArrival(ldap.RecordEntryID),
		federated,
		sipDomains,
		queue, // last of those with addresses: what no other has may be another server's
		database,
	}
	for _, f := range all {
		if u, ok := f.(interface{ UseAliases(names.Index) }); ok {
			u.UseAliases(index)
		}
	}
	accounts.UseData(all)
	operations := Operations(all)
	admin := commands.New(staff.ClientRole, operations...).Personal(meetings.On, meetings.Personal()...).Personal(deskPhones.CallControlEnabled, deskPhones.Personal()...)
	admin.Personal(meetingLinks.Configured, meetingLinks.Personal()...).Personal(meetingLinks.IssuesTokens, meetingLinks.TokenCommands()...)
	admin.Personal(webhooks.OwnersAllowed, webhooks.Personal()...)
	admin.Personal(onCall.InUse, onCall.Personal()...)
	return append(all, admin, disco.New(admin, nodes.ServiceTree()).Account(waiting, nodes)), operations // last: they show what the others can do
}

// Operations returns what features declare that administrators can do, in order of name.
func Operations(features []router.Feature) []operation.Operation {
	var all []operation.Operation
	for _, f := range features {
		if d, ok := f.(operation.Declarer); ok {
			all = append(all, d.Operations()...)
		}
	}
	return operation.Sorted(all)
}

package stanza

// The XML namespaces that the server supports.
const (
	NSClient       = "jabber:client"                            // RFC 6120 section 4.8.2
	NSServer       = "jabber:server"                            // RFC 6120 section 4.8.2
	NSComponent    = "jabber:component:accept"                  // XEP-0114
	NSStream       = "http://etherx.jabber.org/streams"         // RFC 6120 section 4.8.1
	NSStreams      = "urn:ietf:params:xml:ns:xmpp-streams"      // stream errors, RFC 6120 section 4.9
	NSStanzas      = "urn:ietf:params:xml:ns:xmpp-stanzas"      // stanza errors, RFC 6120 section 8.3
	NSTLS          = "urn:ietf:params:xml:ns:xmpp-tls"          // RFC 6120 section 5
	NSSASL         = "urn:ietf:params:xml:ns:xmpp-sasl"         // RFC 6120 section 6
	NSSASL2        = "urn:xmpp:sasl:2"                          // XEP-0388
	NSBind         = "urn:ietf:params:xml:ns:xmpp-bind"         // RFC 6120 section 7
	NSBind2        = "urn:xmpp:bind:0"                          // XEP-0386
	NSFAST         = "urn:xmpp:fast:0"                          // XEP-0484
	NSSession      = "urn:ietf:params:xml:ns:xmpp-session"      // RFC 3921 section 3
	NSFraming      = "urn:ietf:params:xml:ns:xmpp-framing"      // RFC 7395
	NSXML          = "http://www.w3.org/XML/1998/namespace"     // bound to the reserved "xml" prefix
	NSRoster       = "jabber:iq:roster"                         // RFC 6121 section 2
	NSRosterVer    = "urn:xmpp:features:rosterver"              // RFC 6121 section 2.6
	NSPreApproval  = "urn:xmpp:features:pre-approval"           // RFC 6121 section 3.4
	NSDiscoInfo    = "http://jabber.org/protocol/disco#info"    // XEP-0030
	NSDiscoItems   = "http://jabber.org/protocol/disco#items"   // XEP-0030
	NSCaps         = "http://jabber.org/protocol/caps"          // XEP-0115
	NSCarbons      = "urn:xmpp:carbons:2"                       // XEP-0280
	NSDisplayed    = "urn:xmpp:mds:displayed:0"                 // XEP-0490; also its PEP node
	NSForward      = "urn:xmpp:forward:0"                       // XEP-0297
	NSDelay        = "urn:xmpp:delay"                           // XEP-0203
	NSDelayLegacy  = "jabber:x:delay"                           // XEP-0091
	NSBlocking     = "urn:xmpp:blocking"                        // XEP-0191
	NSBlockErrors  = "urn:xmpp:blocking:errors"                 // XEP-0191 section 3.5
	NSSM           = "urn:xmpp:sm:3"                            // XEP-0198
	NSCSI          = "urn:xmpp:csi:0"                           // XEP-0352
	NSPing         = "urn:xmpp:ping"                            // XEP-0199
	NSVersion      = "jabber:iq:version"                        // XEP-0092
	NSTime         = "urn:xmpp:time"                            // XEP-0202
	NSLast         = "jabber:iq:last"                           // XEP-0012
	NSPrivate      = "jabber:iq:private"                        // XEP-0049
	NSVCard        = "vcard-temp"                               // XEP-0054
	NSVCardUpdate  = "vcard-temp:x:update"                      // XEP-0153
	NSCommands     = "http://jabber.org/protocol/commands"      // XEP-0050
	NSAdmin        = "http://jabber.org/protocol/admin"         // XEP-0133
	NSData         = "jabber:x:data"                            // XEP-0004
	NSOOB          = "jabber:x:oob"                             // XEP-0066
	NSRegister     = "jabber:iq:register"                       // XEP-0077
	NSRegisterFeat = "http://jabber.org/features/iq-register"   // XEP-0077 section 8
	NSHints        = "urn:xmpp:hints"                           // XEP-0334
	NSReceipts     = "urn:xmpp:receipts"                        // XEP-0184
	NSChatStates   = "http://jabber.org/protocol/chatstates"    // XEP-0085
	NSMarkers      = "urn:xmpp:chat-markers:0"                  // XEP-0333
	NSCorrect      = "urn:xmpp:message-correct:0"               // XEP-0308
	NSAttention    = "urn:xmpp:attention:0"                     // XEP-0224
	NSNick         = "http://jabber.org/protocol/nick"          // XEP-0172
	NSStanzaID     = "urn:xmpp:sid:0"                           // XEP-0359
	NSOccupantID   = "urn:xmpp:occupant-id:0"                   // XEP-0421
	NSDelegation   = "urn:xmpp:delegation:2"                    // XEP-0355
	NSPrivilege    = "urn:xmpp:privilege:2"                     // XEP-0356
	NSStreamLimits = "urn:xmpp:stream-limits:0"                 // XEP-0478
	NSSASLCB       = "urn:xmpp:sasl-cb:0"                       // XEP-0440
	NSMAM          = "urn:xmpp:mam:2"                           // XEP-0313
	NSRSM          = "http://jabber.org/protocol/rsm"           // XEP-0059
	NSMUC          = "http://jabber.org/protocol/muc"           // XEP-0045
	NSMUCUser      = "http://jabber.org/protocol/muc#user"      // XEP-0045
	NSMUCAdmin     = "http://jabber.org/protocol/muc#admin"     // XEP-0045
	NSMUCOwner     = "http://jabber.org/protocol/muc#owner"     // XEP-0045
	NSPubSub       = "http://jabber.org/protocol/pubsub"        // XEP-0060
	NSPubSubEvent  = "http://jabber.org/protocol/pubsub#event"  // XEP-0060
	NSPubSubOwner  = "http://jabber.org/protocol/pubsub#owner"  // XEP-0060
	NSPubSubErrors = "http://jabber.org/protocol/pubsub#errors" // XEP-0060
	NSIdle         = "urn:xmpp:idle:1"                          // XEP-0319
	NSAddresses    = "http://jabber.org/protocol/address"       // XEP-0033
	NSServerInfo   = "http://jabber.org/network/serverinfo"     // XEP-0157
	NSOffline      = "msgoffline"                               // XEP-0160
	NSOfflineNodes = "http://jabber.org/protocol/offline"       // XEP-0013
	NSUpload       = "urn:xmpp:http:upload:0"                   // XEP-0363
	NSPush         = "urn:xmpp:push:0"                          // XEP-0357
	NSExtDisco     = "urn:xmpp:extdisco:2"                      // XEP-0215
	NSReporting    = "urn:xmpp:reporting:1"                     // XEP-0377
	NSSearch       = "jabber:iq:search"                         // XEP-0055
	NSXHTMLIM      = "http://jabber.org/protocol/xhtml-im"      // XEP-0071
	NSXHTML        = "http://www.w3.org/1999/xhtml"             // XEP-0071
)

// The namespaces of call signaling.
const (
	NSJingle        = "urn:xmpp:jingle:1"         // XEP-0166
	NSJingleMessage = "urn:xmpp:jingle-message:0" // XEP-0353
)

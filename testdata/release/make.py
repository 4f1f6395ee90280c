"""Makes the data of a release that later ones must read: BIN=folder of its muster and musterd, python3 make.py FOLDER.

Needs Python's standard library and openssl. A node of its own on 127.0.0.1 gets four users with contacts, messages that
were read and messages that wait, and what else that release can keep: rooms, published items, files, roles.
README.md lists the resulting files. Those that FOLDER already has are kept."""
import base64, hashlib, json, os, shutil, signal, socket, ssl, subprocess, sys, tarfile, tempfile, time, urllib.request
import xml.etree.ElementTree as ET
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

BIN, TARGET = os.path.abspath(os.environ.get('BIN', 'bin')), os.path.abspath(sys.argv[1])
PASSPHRASE = 'open sesame'


def free_port():
    with socket.socket() as s:
        s.bind(('127.0.0.1', 0))
        return s.getsockname()[1]


def unverified_tls() -> ssl.SSLContext:
    tls = ssl.create_default_context()
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    return tls


def wait_for(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 300
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError('the node has not reached the expected state')
        time.sleep(.2)


class Client:
    """A client on direct TLS that logs in, sends, and reads until something comes."""

    def __init__(self, port, user, domain='example.test', resource='phone'):
        self.domain = domain
        self.sock = unverified_tls().wrap_socket(socket.create_connection(('127.0.0.1', port), 10))
        self.open()
        said = base64.b64encode(f'\0{user}\0pw-{user}'.encode()).decode()
        self.ask(f"<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{said}</auth>", 'success')
        self.open()
        self.ask(f"<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>{resource}</resource></bind></iq>", 'iq')

    def open(self):
        self.parser, self.depth = ET.XMLPullParser(['start', 'end']), 0
        self.ask(f"<stream:stream to='{self.domain}' version='1.0' xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams'>", 'features')

    def ask(self, text, wanted):
        """Sends text and returns the next element of that name."""
        self.sock.sendall(text.encode())
        while True:
            for kind, e in self.parser.read_events():
                self.depth += 1 if kind == 'start' else -1
                if kind == 'end' and self.depth == 1 and e.tag.endswith('}' + wanted):
                    return e
            self.parser.feed(self.sock.recv(65536))

    def set(self, payload: str, to: str = '') -> ET.Element:
        """Sends an IQ of type set and returns its result."""
        reply = self.ask(f"<iq type='set' id='s'{to and f' to={to!r}'}>{payload}</iq>", 'iq')
        while reply.get('id') != 's':
            reply = self.ask('', 'iq')
        if reply.get('type') != 'result':
            raise RuntimeError(ET.tostring(reply).decode())
        return reply

    def receive(self, child: str) -> ET.Element:
        """Returns that child of the next message that has one."""
        while (found := self.ask('', 'message').find(child)) is None:
            pass
        return found

    def upload(self, name: str, content: bytes) -> str:
        """Uploads a file and returns its download URL."""
        request = f"<request xmlns='urn:xmpp:http:upload:0' filename='{name}' size='{len(content)}'/>"
        slot = self.ask(f"<iq type='get' id='u' to='upload.example.test'>{request}</iq>", 'iq')
        put, get = (slot.find(f'.//{{*}}{method}').get('url') for method in ('put', 'get'))

        upload = urllib.request.Request(put.replace('//example.test', '//127.0.0.1'), content, method='PUT')
        urllib.request.urlopen(upload, context=unverified_tls()).close()
        return get

    def send(self, stanzas: str) -> None:
        """Returns when the server has read the stanzas."""
        reply = self.ask(stanzas + "<iq type='get' id='p'><ping xmlns='urn:xmpp:ping'/></iq>", 'iq')
        while reply.get('id') != 'p':
            reply = self.ask('', 'iq')

    def leave(self):
        self.sock.sendall(b'</stream:stream>')
        while self.sock.recv(65536):
            pass
        self.sock.close()


def allow_short_passwords(muster: Callable[..., str]) -> None:
    """The data of every release has the same passwords."""
    if 'account.min_password_length' in muster('settings', 'list', '--json'):
        muster('settings', 'set', 'account.min_password_length', '0')


def fill(port, muster):
    allow_short_passwords(muster)
    for user in 'admin', 'alice', 'bob', 'carol':
        muster('user', 'create', user, '--name', user.title() + ' of Release', '--stdin', *['--admin'][:user == 'admin'], stdin=f'pw-{user}\n')
    muster('roster', 'import', '-q', '-', stdin='alice,bob\nalice,carol\n')
    muster('settings', 'set', 'monitor.publisher_timeout', '90s')
    alice, bob = Client(port, 'alice'), Client(port, 'bob')
    for c in alice, bob:
        c.ask('<presence/>', 'presence')
    alice.ask("<iq type='set' id='r'><query xmlns='jabber:iq:roster'><item jid='bob@example.test' name='Robert'><group>Office</group></item></query></iq>", 'iq')
    alice.ask("<iq type='set' id='v'><vCard xmlns='vcard-temp'><FN>Alice Example</FN></vCard></iq>", 'iq')
    alice.ask("<iq type='set' id='n'><block xmlns='urn:xmpp:blocking'><item jid='spam@other.test'/></block></iq>", 'iq')
    for i in range(3):
        alice.sock.sendall(f"<message type='chat' to='bob@example.test' id='read{i}'><body>read {i}</body></message>".encode())
        bob.ask('', 'message')
    for i in range(2):
        alice.sock.sendall(f"<message type='chat' to='carol@example.test' id='waits{i}'><body>waits {i}</body></message>".encode())
    alice.ask("<iq type='get' id='p'><ping xmlns='urn:xmpp:ping'/></iq>", 'iq')  # the server has taken all before it
    alice.leave()
    bob.leave()


def fill_second(port, muster):
    """What came with cluster version 2."""
    muster('room', 'create', 'lobby@conference.example.test', '--owner', 'alice@example.test', '--name', 'The lobby')
    muster('room', 'affiliation', 'lobby@conference.example.test', 'bob@example.test', 'member')
    muster('role', 'set', 'carol@example.test', 'help-desk')
    muster('token', 'create', 'monitoring')
    muster('report', 'make', 'settings', '--keep')
    muster('phone', 'line', 'bob@example.test', '8001')
    muster('settings', 'set', 'components.domains', 'bot.example.test')
    alice = Client(port, 'alice')
    alice.ask("<presence to='lobby@conference.example.test/Alice'><x xmlns='http://jabber.org/protocol/muc'/></presence>", 'message')  # the subject ends it
    alice.ask("<message type='groupchat' to='lobby@conference.example.test' id='m'><body>first words</body></message>", 'message')
    alice.ask("<iq type='set' id='p'><pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='urn:xmpp:bookmarks:1'><item id='lobby@conference.example.test'>"
              "<conference xmlns='urn:xmpp:bookmarks:1' name='The lobby' autojoin='true'/></item></publish></pubsub></iq>", 'iq')
    alice.ask("<iq type='set' id='e'><enable xmlns='urn:xmpp:push:0' jid='push.example.org' node='alices-phone'/></iq>", 'iq')
    alice.upload('plan.txt', b'a plan\n')
    alice.leave()


def fill_third(port, muster):
    """What came with cluster version 3."""
    muster('calendar', 'person', 'alice@example.test', 'on', '--mailbox', 'a.liddell@example.test')
    muster('settings', 'set', 'rooms.max_temporary', '900')
    old = ''.join(f"<result xmlns='urn:xmpp:mam:2' id='{i}'><forwarded xmlns='urn:xmpp:forward:0'><delay xmlns='urn:xmpp:delay' stamp='2020-05-0{i}T10:00:00Z'/>"
                  f"<message xmlns='jabber:client' type='chat' from='{a}@example.test/x' to='{b}@example.test'><body>long ago {i}</body></message></forwarded></result>"
                  for i, a, b in ((1, 'dora', 'alice'), (2, 'alice', 'dora')))
    with open('accounts.xml', 'w') as f:
        f.write("<server-data xmlns='urn:xmpp:pie:0'><host jid='example.test'><user name='dora' password='pw-dora'>"
                f"<archive xmlns='urn:xmpp:pie:0#mam'>{old}</archive></user></host></server-data>")
    muster('user', 'import', '-q', '--format', 'xep0227', 'accounts.xml')


def fill_fourth(port: int, muster: Callable[..., str]) -> None:
    """Adds the data of cluster version 4: a setting, and an item published in another user's PEP node."""
    muster('settings', 'set', 'pubsub.max_contributor_bytes', '4096')
    alice, bob = Client(port, 'alice'), Client(port, 'bob')
    alice.ask("<iq type='set' id='c'><pubsub xmlns='http://jabber.org/protocol/pubsub'><create node='wall'/><configure><x xmlns='jabber:x:data' type='submit'>"
              "<field var='FORM_TYPE'><value>http://jabber.org/protocol/pubsub#node_config</value></field>"
              "<field var='pubsub#publish_model'><value>open</value></field></x></configure></pubsub></iq>", 'iq')
    bob.ask("<iq type='set' id='p' to='alice@example.test'><pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='wall'>"
            "<item id='note'><note xmlns='urn:example:wall'/></item></publish></pubsub></iq>", 'iq')
    alice.leave()
    bob.leave()


def fill_fifth(muster: Callable[..., str]) -> None:
    """Adds the data of cluster version 5: a setting and a legal hold."""
    muster('settings', 'set', 'cache.size', '128')
    muster('compliance', 'hold', 'case-5', 'bob@example.test', '--reason', 'Release test')


def fill_sixth(port: int, muster: Callable[..., str]) -> None:
    """Adds the data of cluster version 6: a setting, a bot, a webhook, a local roster group, and a renamed user whose JID is reused."""
    muster('settings', 'set', 'bots.message_rate', '7')
    muster('bot', 'create', 'alerts-bot@example.test', '--name', 'Alerts')
    for user in 'erin', 'frank':
        muster('user', 'create', user, '--stdin', stdin=f'pw-{user}\n')
    muster('webhook', 'create', 'Monitoring', '--to', 'frank@example.test', '--bot', 'alerts-bot@example.test')
    muster('roster', 'group-add', 'Traders', 'erin@example.test', 'frank@example.test')

    def write_as_erin(body: str) -> None:
        erin = Client(port, 'erin')
        erin.ask(f"<message type='chat' to='frank@example.test' id='{body}'><body>{body}</body></message><iq type='get' id='p'><ping xmlns='urn:xmpp:ping'/></iq>", 'iq')
        erin.leave()

    write_as_erin('first holder')
    muster('user', 'rename', 'erin@example.test', 'erin.new')
    time.sleep(5)  # the JID is reserved until the archives are renamed
    muster('user', 'create', 'erin', '--stdin', stdin='pw-erin\n')
    write_as_erin('second holder')


def fill_seventh(port: int, muster: Callable[..., str]) -> None:
    """Adds the data of cluster version 7: a user group with its uses, a group chat, an announcement, a deleted user whose
    JID is reused, and audit entries that are queued for a SIEM."""
    muster('settings', 'set', 'account.deleted_retention', '87600h')
    muster('settings', 'set', 'siem.server', 'tls://127.0.0.1:' + str(free_port()))
    for user in 'gina', 'hugo', 'ines':
        muster('user', 'create', user, '--stdin', stdin=f'pw-{user}\n')

    muster('usergroup', 'add', 'Legal', 'gina', 'ines')
    muster('usergroup', 'set', 'Legal', '--role', 'auditor')
    muster('compliance', 'hold', 'case-7', '--group', 'Legal', '--reason', 'Release test')
    muster('room', 'create', 'legal@conference.example.test', '--owner', 'gina@example.test')
    muster('room', 'add-group', 'legal@conference.example.test', 'Legal')
    muster('announcement', 'send', 'Maintenance on Saturday', '--expires', '1m')  # at most a year, so tests get an expired one

    gina, chat = Client(port, 'gina'), f'group-chat-{7:024}@conference.example.test'
    gina.ask('<presence/>', 'message')  # the announcement
    gina.ask(f"<presence to='{chat}/Gina'><x xmlns='http://jabber.org/protocol/muc'/></presence>", 'message')
    fields = ''.join(f"<field var='muc#roomconfig_{name}'><value>{value}</value></field>"
                     for name, value in {'persistentroom': 1, 'membersonly': 1, 'publicroom': 0, 'allowinvites': 1, 'whois': 'anyone'}.items())
    gina.ask(f"<iq type='set' id='c' to='{chat}'><query xmlns='http://jabber.org/protocol/muc#owner'>"
             f"<x xmlns='jabber:x:data' type='submit'>{fields}</x></query></iq>", 'iq')
    gina.leave()

    hugo = Client(port, 'hugo')
    hugo.ask("<message type='chat' to='gina@example.test' id='bye'><body>farewell</body></message>"
             "<iq type='get' id='p'><ping xmlns='urn:xmpp:ping'/></iq>", 'iq')
    hugo.leave()
    muster('user', 'delete', 'hugo', '--yes')
    time.sleep(10)  # the JID is reserved until the messages have moved to the alias
    muster('user', 'create', 'hugo', '--stdin', stdin='pw-hugo\n')


def fill_eighth(port: int, https_port: int, muster: Callable[..., str]) -> None:
    """Adds the data of cluster version 8. Each command also leaves an audit entry with the ID of its action."""
    muster('settings', 'set', 'calls.meeting_token_lifetime', '45m')
    for user in 'jon', 'kim', 'lena':
        muster('user', 'create', user, '--stdin', stdin=f'pw-{user}\n')

    # An erased user's groups.
    muster('usergroup', 'add', 'Research', 'jon', 'kim')
    muster('user', 'delete', 'jon', '--purge', '--yes')

    # A restorable user of a removed IM domain.
    muster('domain', 'add', 'sold.test')
    muster('user', 'create', 'mia@sold.test', '--generate')
    muster('user', 'delete', 'mia@sold.test', '--yes')
    muster('domain', 'remove', 'sold.test')

    # An LDAP user with a password from help desk.
    with open('attached.xml', 'w') as f:
        f.write("<server-data xmlns='urn:xmpp:pie:0'><host jid='example.test'><user name='nils' password='pw-nils'>"
                "<account xmlns='urn:muster:migration:0' ldap-id='entry-8' ldap-attached='true'/></user></host></server-data>")
    muster('user', 'import', '-q', '--format', 'xep0227', 'attached.xml')

    request_and_retract(port, muster)
    invite_to_group_chat(port, muster)
    block_politely(https_port, muster)
    receive_from_peer(muster)


def request_and_retract(port: int, muster: Callable[..., str]) -> None:
    """kim asks for lena's presence, sends her a file and a text, and retracts the file. A legal hold keeps it stored."""
    muster('compliance', 'hold', 'case-8', 'kim@example.test', '--reason', 'Release test')
    kim = Client(port, 'kim')
    url = kim.upload('draft.txt', b'a draft\n')
    kim.send("<presence type='subscribe' to='lena@example.test'/>")
    for name, content in {'file': f"<body>{url}</body><x xmlns='jabber:x:oob'><url>{url}</url></x>", 'text': '<body>wrong file</body>',
                          'retraction': "<retract xmlns='urn:xmpp:message-retract:1' id='file'/><body>retracted</body>"}.items():
        kim.send(f"<message type='chat' to='lena@example.test' id='{name}'>{content}</message>")

    wait_for(lambda: 'held' in json.loads(muster('file', 'show', url, '--json')))
    kim.leave()


def invite_to_group_chat(port: int, muster: Callable[..., str]) -> None:
    """The group chat of fill_seventh invites an absent member, and awaits her."""
    gina, chat = Client(port, 'gina'), f'group-chat-{7:024}@conference.example.test'
    muster('room', 'affiliation', chat, 'lena@example.test', 'member')
    lena = Client(port, 'lena')
    lena.send('<presence/>')

    gina.ask(f"<presence to='{chat}/Gina'><x xmlns='http://jabber.org/protocol/muc'/></presence>", 'message')
    gina.send(f"<message type='groupchat' to='{chat}' id='m'><body>welcome</body></message>")
    while lena.ask('', 'message').get('from') != chat:
        pass

    gina.leave()
    lena.leave()


def block_politely(https_port: int, muster: Callable[..., str]) -> None:
    """kim edits her default privacy list through EPAS."""
    def call(key: str, operation: str, content: str) -> ET.Element:
        space = "xmlns='urn:cisco:epas:soap'"
        envelope = (f"<e:Envelope xmlns:e='http://www.w3.org/2003/05/soap-envelope'><e:Header><session-key {space}>{key}</session-key></e:Header>"
                    f"<e:Body><{operation} {space}>{content}</{operation}></e:Body></e:Envelope>")
        request = urllib.request.Request(f'https://127.0.0.1:{https_port}/EPASSoap/service', envelope.encode(), {'Content-Type': 'application/soap+xml'})
        with urllib.request.urlopen(request, context=unverified_tls()) as response:
            return ET.parse(response).getroot()

    muster('settings', 'set', 'jabber.enabled', 'true')
    key = call('', 'login', '<username>kim</username><password>pw-kim</password>').findtext('.//{*}session-key', '')
    call(key, 'add-acl', "<rule name='politeblocking'><watcher>frank@example.test</watcher></rule>")
    muster('settings', 'reset', 'jabber.enabled')


def receive_from_peer(muster: Callable[..., str]) -> None:
    """kim gets a message from a peer cluster, which is then removed."""
    with cluster('branch', 'Branch', 'branch.test') as (branch, ports, _):
        allow_short_passwords(branch)
        branch('user', 'create', 'olga', '--stdin', stdin='pw-olga\n')
        token = json.loads(branch('peer', 'invite', '--local-name', 'branch', '--json'))['token']
        muster('peer', 'add', f"127.0.0.1:{ports['cluster']}", '--local-name', 'release', stdin=token)
        wait_for(lambda: all(json.loads(cli('peer', 'status', '--json'))['peers'][0]['users'] for cli in (muster, branch)))

        olga = Client(ports['client'], 'olga', 'branch.test')
        olga.send("<message type='chat' to='kim@example.test' id='from-the-branch'><body>from the branch</body></message>")
        wait_for(lambda: 'olga@branch.test' in muster('message', 'trace', 'kim@example.test', '--json'))
        olga.leave()
        muster('peer', 'remove', 'branch')


def fill_ninth(port: int, muster: Callable[..., str]) -> None:
    """Adds the data of cluster version 9: a setting, and MUC messages of two devices with the same origin-id."""
    muster('settings', 'set', 'chat.email_rate', '7')
    muster('user', 'create', 'otto', '--stdin', stdin='pw-otto\n')
    room = 'repeats@conference.example.test'
    muster('room', 'create', room, '--owner', 'otto@example.test')
    for resource in 'phone', 'laptop':
        otto = Client(port, 'otto', resource=resource)
        otto.ask(f"<presence to='{room}/Otto'><x xmlns='http://jabber.org/protocol/muc'/></presence>", 'message')
        otto.send(f"<message type='groupchat' to='{room}' id='once'><body>only once</body><origin-id xmlns='urn:xmpp:sid:0' id='once'/></message>")
        otto.leave()


def fill_tenth(port: int, https_port: int, muster: Callable[..., str]) -> None:
    """Adds the data of cluster version 10."""
    muster('settings', 'set', 'compliance.enabled', 'true')  # an acknowledgement is then committed with its record
    for user in 'uma', 'vera', 'will', 'xena':
        muster('user', 'create', user, '--stdin', stdin=f'pw-{user}\n')
    muster('user', 'details', 'vera', '--title', 'Cardiologist', '--department', 'Ward 3', '--phone', '4711')
    muster('usergroup', 'create', 'Ward 3', 'vera', 'will')
    muster('settings', 'set', 'rooms.for_groups', 'Ward *')
    wait_for(lambda: 'Ward 3' in muster('room', 'list', '--json'))

    follow_groups(port, muster)
    acknowledge(port, muster)
    ask_duty(port, muster)
    overflow_audit_log(https_port, muster)


def follow_groups(port: int, muster: Callable[..., str]) -> None:
    """uma follows two groups, of which one is then hidden. xena follows one, and stops."""
    def request(action: str, group: str) -> str:
        group_id = json.loads(muster('usergroup', 'show', group, '--json'))['id']
        public_id = base64.urlsafe_b64encode(hashlib.sha256(group_id.encode()).digest()[:12]).decode()
        return f"<{action} xmlns='urn:muster:groups:0' id='{public_id}'/>"

    muster('usergroup', 'create', 'Pharmacy', 'xena')
    muster('settings', 'set', 'search.groups', 'Ward *, Pharmacy')
    uma, xena = Client(port, 'uma'), Client(port, 'xena')
    uma.set(request('follow', 'Ward 3'))
    uma.set(request('follow', 'Pharmacy'))
    xena.set(request('follow', 'Ward 3'))
    xena.set(request('unfollow', 'Ward 3'))
    uma.leave()
    xena.leave()

    muster('settings', 'set', 'search.groups', 'Ward *')
    wait_for(lambda: 'xena' not in muster('roster', 'list', 'uma', '--json'))


def acknowledge(port: int, muster: Callable[..., str]) -> None:
    """uma posts in a room for announcements, and corrects the post. vera acknowledges both, and will neither."""
    room, space = 'news@conference.example.test', "xmlns='urn:muster:acknowledge:0'"
    muster('room', 'create', room, '--owner', 'admin', '--announcements', 'true', '--members-only', 'true')
    muster('room', 'add-group', room, 'Ward 3')
    muster('room', 'add-poster', room, 'uma')

    uma, vera = Client(port, 'uma'), Client(port, 'vera')
    uma.ask(f"<presence to='{room}/Uma'><x xmlns='http://jabber.org/protocol/muc'/></presence>", 'message')
    for name, content in {'rule': '<body>Wash your hand</body>',
                          'correction': "<body>Wash your hands</body><replace xmlns='urn:xmpp:message-correct:0' id='rule'/>"}.items():
        uma.sock.sendall(f"<message type='groupchat' to='{room}' id='{name}'>{content}<request {space}/></message>".encode())
        request_id = uma.receive('{urn:muster:acknowledge:0}request').get('id')
        vera.set(f"<acknowledge {space} room='{room}' id='{request_id}'/>")
    uma.leave()
    vera.leave()


def ask_duty(port: int, muster: Callable[..., str]) -> None:
    """vera answers uma and xena, closes xena's conversation, and hands the duty over to will. Another duty is deleted."""
    for duty in 'desk', 'retired':
        muster('duty', 'create', duty + '@example.test', '--name', duty.title(), '--group', 'Ward 3')
    muster('duty', 'delete', 'retired@example.test', '--yes')
    muster('duty', 'take', 'desk@example.test', 'vera')

    vera = Client(port, 'vera')
    for name in 'uma', 'xena':
        asker = Client(port, name)
        asker.send(f"<message type='chat' to='desk@example.test' id='question'><body>question of {name}</body></message>")
        duties = asker.ask("<iq type='get' id='d' to='example.test'><duties xmlns='urn:muster:duty:0'/></iq>", 'iq')
        room = duties.find('.//{*}duty').get('room')
        asker.leave()

        vera.sock.sendall(f"<presence to='{room}/Vera'><x xmlns='http://jabber.org/protocol/muc'/></presence>".encode())
        vera.receive('{jabber:client}subject')
        vera.send(f"<message type='groupchat' to='{room}' id='answer'><body>answer to {name}</body></message>")

    command = "xmlns='http://jabber.org/protocol/commands' node='urn:muster:operations#duty.own-done'"
    session = vera.set(f"<command {command} action='execute'/>", 'example.test').find('{*}command').get('sessionid')
    form = f"<x xmlns='jabber:x:data' type='submit'><field var='room'><value>{room}</value></field></x>"
    vera.set(f"<command {command} action='complete' sessionid='{session}'>{form}</command>", 'example.test')
    vera.leave()
    muster('duty', 'hand-over', 'desk@example.test', 'vera', 'will')


def overflow_audit_log(https_port: int, muster: Callable[..., str]) -> None:
    """Writes more routine entries than audit.max_notes covers. Of the earlier entries, only those for security stay."""
    token = json.loads(muster('token', 'create', 'lines', '--role', 'administrator', '--json'))['token']
    headers = {'Authorization': 'Bearer ' + token, 'Content-Type': 'application/json'}
    muster('settings', 'set', 'audit.max_notes', '1000')
    for i in range(1000):
        body = json.dumps({'user': 'will@example.test', 'number': str(5000 + i)}).encode()
        request = urllib.request.Request(f'https://127.0.0.1:{https_port}/api/operations/phone.line', body, headers)
        urllib.request.urlopen(request, context=unverified_tls()).close()
    muster('settings', 'reset', 'audit.max_notes')


def churn(port: int, muster: Callable[..., str]) -> None:
    """Changes and deletes data, and provokes refusals, so that the logs pass through more of the handlers."""
    def attempt(*args: str, stdin: str = '') -> None:
        with suppress(subprocess.CalledProcessError):
            muster(*args, stdin=stdin)

    def iq(content: str, to: str = '') -> str:
        return f"<iq type='set' id='i'{to and f' to={to!r}'}>{content}</iq>"

    for user in 'pia', 'quin', 'rolf':
        muster('user', 'create', user, '--stdin', stdin=f'pw-{user}\n')
    muster('roster', 'import', '-q', '-', stdin='pia,quin\npia,rolf\nquin,rolf\n')
    room, pep = 'churn@conference.example.test', "<pubsub xmlns='http://jabber.org/protocol/pubsub'>"
    muster('room', 'create', room, '--owner', 'pia@example.test')

    for user, other in ('pia', 'quin@example.test'), ('quin', 'rolf@example.test'), ('rolf', 'pia@example.test'):
        c = Client(port, user)
        c.upload(user + '.txt', b'churn\n')
        c.ask("<enable xmlns='urn:xmpp:sm:3' resume='true'/>", 'enabled')
        c.ask(f"<presence/><presence to='{room}/{user}'><x xmlns='http://jabber.org/protocol/muc'/></presence>", 'message')
        for request in (
                iq(f"<query xmlns='jabber:iq:roster'><item jid='{other}' name='Next'><group>Churn</group></item></query>"),
                iq("<query xmlns='jabber:iq:roster'><item jid='absent@example.test' subscription='remove'/></query>"),
                iq("<query xmlns='jabber:iq:private'><note xmlns='urn:example:note'>mine</note></query>"),
                iq(f"<vCard xmlns='vcard-temp'><FN>{user}</FN></vCard>"),
                iq(f"<prefs xmlns='urn:xmpp:mam:2' default='always'><always><jid>{other}</jid></always><never/></prefs>"),
                iq(f"<query xmlns='jabber:iq:privacy'><list name='l'><item type='jid' value='{other}' action='deny' order='1'/></list></query>"),
                iq(f"{pep}<publish node='notes'><item id='1'><n xmlns='urn:example:note'/></item></publish></pubsub>"),
                iq(f"{pep}<publish node='notes'><item id='2'><n xmlns='urn:example:note'/></item></publish></pubsub>"),
                iq(f"{pep}<retract node='notes'><item id='2'/></retract></pubsub>"),
                iq(f"{pep}<create node='notes'/></pubsub>"),
                iq(f"{pep}<subscribe node='notes' jid='{user}@example.test'/></pubsub>", other),
                iq("<enable xmlns='urn:xmpp:push:0' jid='push.example.org' node='n'/>"),
                iq("<disable xmlns='urn:xmpp:push:0' jid='push.example.org' node='n'/>"),
                iq(f"<query xmlns='http://jabber.org/protocol/muc#admin'><item jid='{other}' affiliation='admin'/></query>", room)):
            c.send(request)
        for stanza in (
                f"<message type='chat' to='{other}' id='a'><body>first</body><request xmlns='urn:xmpp:receipts'/></message>",
                f"<message type='chat' to='{other}' id='b'><body>corrected</body><replace xmlns='urn:xmpp:message-correct:0' id='a'/></message>",
                f"<message type='chat' to='{other}' id='c'><received xmlns='urn:xmpp:receipts' id='a'/></message>",
                f"<message type='chat' to='{other}' id='d'><displayed xmlns='urn:xmpp:chat-markers:0' id='a'/></message>",
                f"<message type='groupchat' to='{room}' id='e'><body>in the room</body></message>",
                f"<message type='groupchat' to='{room}' id='f'><subject>of {user}</subject></message>",
                f"<presence type='unsubscribed' to='{other}'/>",
                f"<presence type='subscribe' to='{other}'/>"):
            c.send(stanza)
        c.send(iq(f"<block xmlns='urn:xmpp:blocking'><item jid='{other}/old'/></block>"))
        c.leave()

    for command in ('user create pia --generate', 'user passwd pia --generate', 'user name pia Pia', 'user admin quin', 'role set rolf auditor',
                    'user disable quin', 'user enable quin', 'user rename pia quin', 'user rename pia pia.new', 'user delete rolf --yes',
                    'user restore rolf', 'user delete quin --yes', 'domain remove example.test',
                    'settings set rooms.history 30', 'settings reset rooms.history', f'room affiliation {room} rolf@example.test outcast'):
        attempt(*command.split())


def fill_all(ports: dict[str, int], muster: Callable[..., str]) -> None:
    """Adds all data that the release can keep."""
    port, settings = ports['client'], muster('settings', 'list', '--json')
    fill(port, muster)
    if subprocess.run([BIN + '/muster', 'room', '--help'], capture_output=True).returncode == 0:  # the first release has none
        fill_second(port, muster)
    if subprocess.run([BIN + '/muster', 'calendar', '--help'], capture_output=True).returncode == 0:
        fill_third(port, muster)
    if 'pubsub.max_contributor_bytes' in settings:
        fill_fourth(port, muster)
    if 'ha.cross_group_failover' in settings:
        fill_fifth(muster)
    if 'bots.message_rate' in settings:
        fill_sixth(port, muster)
    if 'tls.profile' in settings:
        fill_seventh(port, muster)
    if 'jabber.cucm_tokens' in settings:
        fill_eighth(port, ports['https'], muster)
    if 'chat.email_rate' in settings:
        fill_ninth(port, muster)
    if 'search.groups' in settings:
        fill_tenth(port, ports['https'], muster)


def start_archiving(muster: Callable[..., str]) -> None:
    """Backs up the empty cluster, so that all later changes are only in the archived log."""
    os.mkdir('repository')
    muster('settings', 'set', 'backup.folder', os.path.abspath('repository'))
    muster('settings', 'set', 'backup.files', 'true')
    muster('settings', 'set', 'backup.log_interval', '10s')
    try:
        muster('secret', 'set', 'backup-passphrase', stdin=PASSPHRASE + '\n')
    except subprocess.CalledProcessError:
        muster('backup', 'passphrase', stdin=PASSPHRASE + '\n')
    muster('settings', 'set', 'backup.daily', time.strftime('%H:%M', time.localtime(time.time() - 3600)))
    wait_for(lambda: any(name.endswith('.mbk') for name in os.listdir('repository')))


def next_second() -> str:
    """Returns a moment between the earlier and the later changes."""
    time.sleep(2)
    moment = time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime())
    time.sleep(2)
    return moment


def finish_archiving(muster: Callable[..., str], moments: list[str]) -> None:
    """Stores the repository, and the digests that the release computes when it replays the log to each moment."""
    def verify(moment: str) -> dict | None:
        with suppress(subprocess.CalledProcessError):
            return json.loads(muster('backup', 'verify', 'repository', '--until', moment, '--json', '-q'))
        time.sleep(3)
        return None

    def digests(state: dict) -> dict:
        return {'index': state['index'], 'tables': {t['table']: f"{t['digest']:016x}" for t in state['tables'] if t['digest']}}

    wait_for(lambda: verify(moments[-1]))
    for setting in 'backup.daily', 'backup.folder':
        muster('settings', 'reset', setting)
    time.sleep(3)  # the archiver stops

    pack('repository', 'repository.tar.gz')
    reports = {moment: verify(moment) or {} for moment in moments}
    write_json('repository.json', {moment: {'control': digests(r), 'message': digests(r['messages'])} for moment, r in reports.items()})


def kill(port: int, muster: Callable[..., str], server: subprocess.Popen[bytes]) -> None:
    """Kills the node right after a change to each log, and stores its data directory and its last digests."""
    def digests(log: dict) -> dict:
        return {'index': log['index'], 'tables': {t['table']: t['digests']['n1'] for t in log['tables'] if int(t['digests']['n1'], 16)}}

    for user in 'sven', 'tara':
        muster('user', 'create', user, '--stdin', stdin=f'pw-{user}\n')
    sven = Client(port, 'sven')
    sven.ask("<enable xmlns='urn:xmpp:sm:3' resume='true'/>", 'enabled')
    sven.ask("<message type='chat' to='tara@example.test' id='last'><body>last words</body></message><r xmlns='urn:xmpp:sm:3'/>", 'a')
    status = json.loads(muster('replication', 'status', '--json'))
    server.send_signal(signal.SIGKILL)
    server.wait()

    pack('data', 'killed.tar.gz')
    write_json('killed.json', {'control': digests(status), 'message': digests(status['logs'][0])})


def export_configuration() -> None:
    """Stores the configuration file of a cluster with typical settings. Its outside systems are closed local ports."""
    with cluster('configured', 'Release', 'example.test') as (muster, _, _):
        muster('domain', 'add', 'second.test')
        for user in 'alice', 'bob':
            muster('user', 'create', user + '@example.test', '--generate')
        muster('role', 'set', 'alice@example.test', 'help-desk')
        muster('usergroup', 'add', 'Legal', 'bob@example.test')
        muster('usergroup', 'set', 'Legal', '--role', 'auditor')

        known = {setting['name'] for setting in json.loads(muster('settings', 'list', '--json'))}
        for name, value in {
                'ldap.base': 'ou=people,dc=example,dc=test', 'ldap.kind': 'active-directory', 'ldap.timeout': '5s',
                'ldap.servers': 'ldaps://127.0.0.1:1', 'cucm.user': 'muster-axl', 'cucm.interval': '2m', 'cucm.write_dnd': 'true',
                'presence.away_when_lost': 'true', 'presence.end_times': 'true', 'rooms.remote_join': 'invited', 'rooms.history': '30',
                'backup.keep': '7', 'backup.deduplicate': 'true', 'archive.max_age': '8760h', 'roster.max_contacts': '500',
                'search.groups': '@contacts, Legal', 'rooms.for_groups': 'Legal', 'chat.idle_timeout': '15m'}.items():
            if name in known:
                muster('settings', 'set', name, value)
        with open('stored/configuration.yaml', 'w') as f:
            f.write(muster('config', 'export'))


def write_json(name: str, value: object) -> None:
    with open('stored/' + name, 'w') as f:
        f.write(json.dumps(value) + '\n')


def pack(folder: str, name: str) -> None:
    def anonymous(info: tarfile.TarInfo) -> tarfile.TarInfo | None:
        info.uid = info.gid = 0
        info.uname = info.gname = ''
        return None if info.name.endswith(('.sock', 'LOCK')) else info

    with tarfile.open('stored/' + name, 'w:gz') as tar:
        tar.add(folder, filter=anonymous)


Node = tuple[Callable[..., str], dict[str, int], subprocess.Popen[bytes]]


@contextmanager
def cluster(folder: str, name: str, domain: str) -> Iterator[Node]:
    """Runs a new cluster of one node, and yields its CLI, its ports and its process."""
    os.makedirs(folder, exist_ok=True)
    ports, config = {listener: free_port() for listener in ('cluster', 'client', 'https')}, folder + '/musterd.yaml'
    subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '9', '-subj', '/CN=' + domain,
                    '-addext', 'subjectAltName=DNS:' + domain, '-keyout', 'key.pem', '-out', 'cert.pem'], cwd=folder, check=True, capture_output=True)
    with open(config, 'w') as f:
        f.write(f'data: data\nname: n1\ncluster: {{listen: "127.0.0.1:{ports["cluster"]}"}}\n'
                f'client: {{listen: off, tls_listen: "127.0.0.1:{ports["client"]}"}}\nhttps: {{listen: "127.0.0.1:{ports["https"]}"}}\n'
                'certificates: {cert: cert.pem, key: key.pem}\n')

    def muster(*args, stdin=''):
        return subprocess.run([BIN + '/muster', '--config', config, *args], input=stdin, text=True, check=True, stdout=subprocess.PIPE,
                              env={**os.environ, 'MUSTER_PASSPHRASE': PASSPHRASE}).stdout

    muster('cluster', 'init', '--name', name, '--domain', domain)
    with running(config, muster) as server:
        yield muster, ports, server


@contextmanager
def running(config: str, muster: Callable[..., str]) -> Iterator[subprocess.Popen[bytes]]:
    server = subprocess.Popen([BIN + '/musterd', '--config', config], stderr=subprocess.DEVNULL)
    try:
        wait_for(lambda: subprocess.run([BIN + '/muster', '--config', config, 'domain'], capture_output=True).returncode == 0)
        wait_for(lambda: all(s['state'] == 'STARTED' for s in json.loads(muster('services', 'list', '--json'))['services']))
        yield server
    finally:
        server.terminate()
        server.wait()


def main():
    home = tempfile.mkdtemp(prefix='release-')
    os.chdir(home)
    os.mkdir('stored')
    with cluster('.', 'Release', 'example.test') as (muster, ports, server):
        settings = muster('settings', 'list', '--json')
        archives = 'backup.log_interval' in settings
        if archives:
            start_archiving(muster)
        fill_all(ports, muster)
        if archives:
            filled = next_second()
            churn(ports['client'], muster)
            finish_archiving(muster, [filled, next_second()])
            kill(ports['client'], muster, server)

    with running('musterd.yaml', muster):
        muster('backup', '-q', 'stored/backup.mbk')
    pack('data', 'data.tar.gz')
    if 'chat.email_rate' in settings:
        export_configuration()

    os.makedirs(TARGET, exist_ok=True)
    for name in set(os.listdir('stored')) - set(os.listdir(TARGET)):
        shutil.move('stored/' + name, TARGET)
    shutil.rmtree(home)


main()

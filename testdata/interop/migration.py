"""Fills a real ejabberd and a real Prosody, migrates them as docs/operator/migration.md says, and compares what slixmpp sees before and after.

migration.py CLUSTER.JSON      MIGRATION_PORTS moves the old servers' ports; KEEP=DIR saves their exports there
"""

import asyncio
import json
import os
import re
import secrets
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import urllib.request
import xml.etree.ElementTree as ET
from pathlib import Path

from checks import Checks, expect, until
from cluster import Cluster
from person import Person, befriend
from slixmpp.exceptions import IqError
from sources import OldEjabberd, OldProsody

ROOT = Path(__file__).resolve().parents[2]
PORTS = int(os.environ.get("MIGRATION_PORTS", "12200"))
MUC, PUBSUB = "http://jabber.org/protocol/muc", "http://jabber.org/protocol/pubsub"
NOTES = "urn:example:notes"
TEXTS = ["Grüße, 世界 😀", 'a "quote", a \\ and <b>&amp;\nline two', "Café", "ok", "ok"]
ROOM = {"roomname": "Büro", "roomdesc": "Third floor", "persistentroom": "1", "publicroom": "0", "membersonly": "1", "moderatedroom": "1",
        "changesubject": "0", "passwordprotectedroom": "1", "roomsecret": "sesame", "whois": "anyone"}  # fmt: skip


def form(kind, values):
    fields = "".join(f"<field var='{name}'><value>{value}</value></field>" for name, value in {"FORM_TYPE": kind, **values}.items())
    return f"<x xmlns='jabber:x:data' type='submit'>{fields}</x>"


class User(Person):
    everyone = []  # slixmpp complains about clients that are collected while the loop runs

    def __init__(self, server, user):
        super().__init__(server, user)
        self.auto_authorize = None if user.get("undecided") else True
        self.stanzas = []
        self.everyone.append(self)
        self.add_filter("in", lambda stanza: self.stanzas.append(stanza.xml) or stanza)

    async def ask(self, kind, payload, to=None):
        iq = self.make_iq(id=self.new_id(), ito=to, itype=kind)
        iq.append(ET.fromstring(payload))
        return (await iq.send(timeout=30)).xml

    async def sync(self):
        await self.ask("get", "<ping xmlns='urn:xmpp:ping'/>", self.boundjid.domain)

    def received(self, path):
        return [found for stanza in self.stanzas for found in stanza.findall(path)]

    async def join(self, room, nick):
        self.send_raw(f"<presence to='{room}/{nick}'><x xmlns='{MUC}'><password>sesame</password></x></presence>")
        await until(lambda: self.received("{*}subject"), 10, f"{self.bare} joins {room}")

    async def archive(self, of=None):
        """ID, time in seconds, sender and text of each message."""
        self.stanzas.clear()
        await self.ask("set", "<query xmlns='urn:xmpp:mam:2' queryid='q'/>", of)
        return [(r.get("id"), r.find(".//{*}delay").get("stamp")[:19], r.find(".//{*}message").get("from"), r.findtext(".//{*}body"))
                for r in self.received("{urn:xmpp:mam:2}result") if r.findtext(".//{*}body")]  # fmt: skip


async def fill(server, users, room):
    anna, ben, cleo = [await User(server, u).arrive(None) for u in users]
    await befriend(anna, ben)
    await anna.ask("set", f"<query xmlns='jabber:iq:roster'><item jid='{ben.bare}' name='Bén'><group>Sales</group><group>研发</group></item></query>")
    await ben.ask("set", f"<query xmlns='jabber:iq:roster'><item jid='{anna.bare}' name='Anna'/></query>")
    await anna.ask("set", "<query xmlns='jabber:iq:roster'><item jid='pat@partner.test' name='Pat'/></query>")
    await anna.ask("set", "<vCard xmlns='vcard-temp'><FN>Anna Weiß</FN><NICKNAME>anna</NICKNAME><EMAIL><USERID>anna@mail.test</USERID></EMAIL></vCard>")
    await anna.ask("set", "<query xmlns='jabber:iq:private'><prefs xmlns='urn:example:prefs' xml:lang='de'>dunkel</prefs></query>")
    await anna.ask("set", f"<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'><conference jid='{room}' name='Office' autojoin='true'/></storage></query>")
    await anna.ask("set", "<block xmlns='urn:xmpp:blocking'><item jid='spam@partner.test'/><item jid='junk.test'/></block>")
    await anna.ask("set", "<prefs xmlns='urn:xmpp:mam:2' default='always'><always/><never><jid>bot@partner.test</jid></never></prefs>")
    options = form(f"{PUBSUB}#node_config", {"pubsub#access_model": "whitelist", "pubsub#max_items": "10", "pubsub#persist_items": "true"})
    await anna.ask("set", f"<pubsub xmlns='{PUBSUB}'><create node='{NOTES}'/><configure>{options}</configure></pubsub>")
    for i, text in enumerate(["first", "zweite Notiz ä", "third"]):
        item = f"<item id='n{i}'><note xmlns='{NOTES}'>{text}</note></item>"
        await anna.ask("set", f"<pubsub xmlns='{PUBSUB}'><publish node='{NOTES}'>{item}</publish></pubsub>")
    for text in TEXTS:
        await anna.say(ben, text)
    await ben.say(anna, "answer")

    await anna.join(room, "Anna")
    await anna.ask("set", f"<query xmlns='{MUC}#owner'>{form(f'{MUC}#roomconfig', {f'muc#roomconfig_{k}': v for k, v in ROOM.items()})}</query>", room)
    for who, affiliation in ((ben.bare, "admin"), (cleo.bare, "member"), ("troll@partner.test", "outcast")):
        await anna.ask("set", f"<query xmlns='{MUC}#admin'><item jid='{who}' affiliation='{affiliation}'/></query>", room)
    anna.send_message(mto=room, mbody=None, msubject="Plans für 2027", mtype="groupchat")
    for text in TEXTS:
        anna.send_message(mto=room, mbody=text, mtype="groupchat")
    await until(lambda: sum(sender == room for sender, _ in anna.inbox) == len(TEXTS), 10, "the room reflects the messages")

    await cleo.leave()
    anna.send_presence_subscription(pto=cleo.bare)
    for text in ("while you were away", "später"):
        anna.send_message(mto=cleo.bare, mbody=text, mtype="chat")
    await anna.sync()
    await asyncio.gather(anna.leave(), ben.leave())


async def observe(server, node, users, room):
    """What two users' clients see, without changing it."""
    seen = {}
    anna, ben = [await User(server, u).arrive(node) for u in users[:2]]
    try:
        for name, user in (("anna", anna), ("ben", ben)):
            roster = await user.ask("get", "<query xmlns='jabber:iq:roster'/>")
            seen[f"roster of {name}"] = sorted((i.get("jid"), i.get("subscription", "none"), i.get("ask", ""), i.get("name", ""), sorted(g.text for g in i)) for i in roster[0])
            seen[f"archive of {name}"] = await user.archive()
        card = await ben.ask("get", "<vCard xmlns='vcard-temp'/>", anna.bare)
        seen["vCard"] = [card.findtext(f".//{{*}}{name}") for name in ("FN", "NICKNAME", "USERID")]
        seen["private XML"] = (await anna.ask("get", "<query xmlns='jabber:iq:private'><prefs xmlns='urn:example:prefs'/></query>")).findtext(".//{*}prefs")
        marks = await anna.ask("get", "<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'/></query>")
        seen["bookmarks"] = [(c.get("jid"), c.get("name")) for c in marks.findall(".//{*}conference")]
        seen["blocklist"] = sorted(i.get("jid") for i in (await anna.ask("get", "<blocklist xmlns='urn:xmpp:blocking'/>"))[0])
        seen["archive preferences"] = [j.text for j in (await anna.ask("get", "<prefs xmlns='urn:xmpp:mam:2'/>")).findall(".//{*}never/{*}jid")]
        notes = f"<pubsub xmlns='{PUBSUB}'><items node='{NOTES}'/></pubsub>"
        seen["PEP items"] = sorted((i.get("id"), i[0].text) for i in (await anna.ask("get", notes)).findall(".//{*}item"))
        try:
            await ben.ask("get", notes, anna.bare)
            seen["PEP access"] = None
        except IqError:
            seen["PEP access"] = "refused"

        anna.stanzas.clear()
        await anna.join(room, "Anna")
        seen["room subject"] = anna.received("{*}subject")[0].text
        seen["room history"] = [(m.get("from"), m.findtext("{*}body")) for m in anna.stanzas if m.get("type") == "groupchat" and m.findtext("{*}body")]
        seen["room archive"] = await anna.archive(room)
        fields = {f.get("var"): f.findtext("{*}value") for f in (await anna.ask("get", f"<query xmlns='{MUC}#owner'/>", room)).findall(".//{*}field")}
        values = {k: fields.get(f"muc#roomconfig_{k}") for k in ROOM if k != "passwordprotectedroom"}  # Prosody has no such field
        seen["room configuration"] = {k: {"true": "1", "false": "0", None: "0"}.get(v, v) for k, v in values.items()}
        for affiliation in ("owner", "admin", "member", "outcast"):
            listed = await anna.ask("get", f"<query xmlns='{MUC}#admin'><item affiliation='{affiliation}'/></query>", room)
            seen[f"room {affiliation}s"] = sorted(i.get("jid") for i in listed[0])
    finally:
        await asyncio.gather(anna.leave(), ben.leave())
    return seen


async def muster(cluster, *command):
    tool = [cluster.bin / "muster", "--data", cluster.nodes[0]["data"], *command]
    return await asyncio.to_thread(subprocess.run, tool, cwd=cluster.root, capture_output=True, text=True, timeout=120, check=False)


async def imported(cluster, export, *flags):
    """Runs the import and returns the IMPORTED column of its report."""
    done = await muster(cluster, "user", "import", *flags, export)
    expect(done.returncode == 0, done.stdout + done.stderr)
    return {kind: int(n) for kind, n in re.findall(r"(?m)^([A-Za-z ]+?) +\d+ +(\d+) +\d+ +\d+$", done.stdout)}


def as_upload(export):
    return (Path(shutil.make_archive(export, "zip", export)) if export.is_dir() else export).read_bytes()


async def uploaded(cluster, export):
    """Repeats the import through the REST API, with a directory as a ZIP archive."""
    name = "migration-" + secrets.token_hex(3)
    token = re.search(r"(?m)^token +(\S+)", (await muster(cluster, "token", "create", name, "--role", "administrator")).stdout)[1]
    request = urllib.request.Request(f"https://{cluster.nodes[0]['addresses']['https']}/api/migration", as_upload(export), {"Authorization": "Bearer " + token})
    context = ssl.create_default_context(cafile=cluster.ca)
    context.check_hostname = False  # the certificate names the domain
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    try:
        last = json.loads((await asyncio.to_thread(lambda: opener.open(request, timeout=60).readlines()))[-1])
    finally:
        await muster(cluster, "token", "revoke", name)
    expect(last.get("done") and len(last["kinds"]) > 10 and all(k["read"] == k["present"] for k in last["kinds"]), last)


async def offline(cluster, node, users):
    cleo = await User(cluster, users[2]).arrive(node)
    try:
        await until(lambda: len(cleo.inbox) >= 2 and any(s.get("type") == "subscribe" for s in cleo.stanzas), 10, "offline messages and the subscription request")
        await cleo.sync()
        expect([text for _, text in cleo.inbox] == ["while you were away", "später"], cleo.inbox)
        archive = [text for *_, text in await cleo.archive()]
        expect(archive == ["while you were away", "später"], archive)
        return f"logged in with {cleo.mechanism}"
    finally:
        await cleo.leave()


async def migrate(checks, cluster, name, server):
    tag = "" if os.environ.get("KEEP") else secrets.token_hex(3)
    users = [{"jid": f"{user}.{name}{tag}@{cluster.domain}", "password": f"old {user} secret", "undecided": user == "cleo"} for user in ("anna", "ben", "cleo")]
    room, node = f"office.{name}{tag}@conference.{cluster.domain}", cluster.nodes[-1]["name"]
    try:
        for user in users:
            await asyncio.to_thread(server.add, user["jid"].partition("@")[0], user["password"])
        server.start()
        await until(server.listens, 30, f"{name} listens")
        await until(server.ready, 30, f"{name} has its users")
        await fill(server, users, room)
        before = await observe(server, None, users, room)
        export = await asyncio.to_thread(server.export)
        if keep := os.environ.get("KEEP"):
            (shutil.copytree if export.is_dir() else shutil.copy)(export, Path(keep) / name)

        planned = await imported(cluster, export, "--dry-run")
        checks.record(f"{name}: a dry run creates no account", (await muster(cluster, "user", "show", users[0]["jid"])).returncode != 0)
        first, second = await imported(cluster, export), await imported(cluster, export)
        checks.record(f"{name}: the import does what the dry run reported", first == planned and first["Accounts"] == 3, "" if first == planned else f"{planned}, then {first}")
        checks.record(f"{name}: a second import adds nothing", second and not any(second.values()), [k for k, n in second.items() if n] or "")
        await checks.attempt(f"{name}: an upload to the REST API finds everything present", uploaded(cluster, export))
        after = await observe(cluster, node, users, room)
        for what, old in before.items():
            same = old and after[what] == old
            checks.record(f"{name}: {what}", same, "" if same else f"{old} became {after[what]}")
        await checks.attempt(f"{name}: offline messages and the pending request arrive once", offline(cluster, node, users))
    finally:
        await asyncio.to_thread(server.stop)
        await muster(cluster, "room", "destroy", room)
        for user in users:
            await muster(cluster, "user", "delete", "--yes", user["jid"])


async def main():
    checks, cluster = Checks(), Cluster(sys.argv[1], ROOT)
    with tempfile.TemporaryDirectory() as work, socket.socket(type=socket.SOCK_DGRAM) as dns:
        dns.bind(("127.0.0.1", 0))  # the old servers' resolver: no query leaves the machine
        os.chmod(work, 0o755)  # ejabberdctl switches to the user ejabberd
        runs = []
        for name, kind, ports in (("ejabberd", OldEjabberd, PORTS), ("prosody", OldProsody, PORTS + 100)):
            (Path(work) / name).mkdir()
            server = kind(Path(work) / name, cluster.domain, ports, dns.getsockname()[1])
            runs.append(checks.attempt(f"{name} is migrated", migrate(checks, cluster, name, server), 90))
        await asyncio.gather(*runs)
    return checks.close()


if __name__ == "__main__":
    sys.exit(asyncio.run(main()))

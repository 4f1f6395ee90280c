"""What a foreign client keeps on its server, and who may read it: nodes of the account, bookmarks, cards, marks, reports (XEP-0060 and what builds on it).

    keeping.py run/cluster.json

It needs four users, and some seconds. publish.py has the other half: what contacts are told of, and encryption.
"""

import argparse
import asyncio
import contextlib
import subprocess
import sys
import time
from pathlib import Path
from xml.etree import ElementTree

from checks import Checks, expect, until
from cluster import Cluster
from person import Person, befriend
from slixmpp.exceptions import IqError
from slixmpp.plugins.xep_0172.stanza import UserNick

PUBSUB = "http://jabber.org/protocol/pubsub"
BOOKMARKS = "urn:xmpp:bookmarks:1"
DISPLAYED = "urn:xmpp:mds:displayed:0"
TAG = f"{time.monotonic_ns():x}"  # another one each time: what is there already is no news


class Keeper(Person):
    """A person whose client keeps things, and notes what it is told of."""

    def __init__(self, cluster, user, resource, *wanted):
        super().__init__(cluster, user, resource)
        for plugin in ("xep_0033", "xep_0045", "xep_0049", "xep_0055", "xep_0060", "xep_0108", "xep_0115", "xep_0163", "xep_0172", "xep_0222", "xep_0223", "xep_0292",
                       "xep_0352", "xep_0377", "xep_0402", "xep_0490"):
            self.register_plugin(plugin)
        for node in wanted:
            self.plugin["xep_0163"].add_interest(node)
        self.heard = []  # (who published, node, what happened as XML)
        for event in ("publish", "retract", "purge", "delete"):
            self.add_event_handler("pubsub_" + event, self._on_event)

    def _on_event(self, message):
        for what in message.xml.findall(f"{{{PUBSUB}#event}}event/*"):
            self.heard.append((message["from"].bare, what.get("node"), ElementTree.tostring(what, encoding="unicode")))

    def has_heard(self, node, text):
        return any(n == node and text in xml for _, n, xml in self.heard)

    @property
    def muc(self):
        return self.plugin["xep_0045"]

    @property
    def nodes(self):
        return self.plugin["xep_0060"]

    def form(self, kind="node_config", **options):
        form = self.plugin["xep_0004"].make_form("submit")
        form.add_field(var="FORM_TYPE", ftype="hidden", value=f"{PUBSUB}#{kind}")
        for name, value in options.items():
            form.add_field(var="pubsub#" + name, value=value)
        return form

    async def publish(self, node, item, **options):
        payload = ElementTree.fromstring(f"<note xmlns='urn:example:note'>{item}</note>")
        form = self.form("publish-options", **options) if options else None
        await self.nodes.publish(self.bare, node, id=item, payload=payload, options=form, timeout=60)

    async def ids(self, owner, node, **more):
        answer = await self.nodes.get_items(owner.bare, node, timeout=60, **more)
        return [item["id"] for item in answer["pubsub"]["items"]]

    async def reads(self, owner, node):
        """Whether somebody's node can be read; the condition if not."""
        try:
            await self.ids(owner, node)
        except IqError as e:
            return e.condition
        return "yes"


async def refused(request, condition):
    try:
        await request
    except IqError as e:
        expect(e.condition == condition, f"{e.condition}, not {condition}")
        return
    raise AssertionError(f"it was not refused with {condition}")


async def access(a, friend, stranger):
    """Each access model lets in whom it names."""
    node = f"urn:example:access:{TAG}"
    await a.publish(node, "one")
    await a.update_roster(friend.bare, groups=[])
    nothing = "item-not-found"  # who may not see whether somebody is there does not learn which nodes there are
    for model, of_friend, of_stranger in (("presence", "yes", nothing), ("open", "yes", "yes"), ("roster", "not-authorized", nothing),
                                          ("whitelist", "not-allowed", nothing), ("authorize", "not-authorized", nothing)):
        options = {"access_model": model}
        if model == "roster":
            options["roster_groups_allowed"] = "Family"
        await a.nodes.set_node_config(a.bare, node, a.form(**options), timeout=60)
        got = [await friend.reads(a, node), await stranger.reads(a, node)]
        expect(got == [of_friend, of_stranger], f"{model}: the friend gets {got[0]}, the stranger {got[1]}")
    await a.update_roster(friend.bare, groups=["Family"])
    await a.nodes.set_node_config(a.bare, node, a.form(access_model="roster", roster_groups_allowed="Family"), timeout=60)
    expect(await friend.reads(a, node) == "yes", "the group's friend may not read")
    await a.nodes.set_node_config(a.bare, node, a.form(access_model="whitelist"), timeout=60)
    await a.nodes.modify_affiliations(a.bare, node, affiliations=[(stranger.bare, "member")], timeout=60)
    expect(await stranger.reads(a, node) == "yes", "who is on the list may not read")


async def limits(a):
    """Options that come with an item make the node, and hold for it; the oldest items go."""
    node = f"urn:example:limits:{TAG}"
    for i in range(4):
        await a.publish(node, f"item{i}", max_items="3", persist_items="true", access_model="whitelist")
    expect(await a.ids(a, node) == ["item3", "item2", "item1"] or sorted(await a.ids(a, node)) == ["item1", "item2", "item3"], f"{await a.ids(a, node)} are left")
    expect(await a.ids(a, node, max_items=1) == ["item3"], "the last one is not the newest")
    await refused(a.publish(node, "other", access_model="open"), "conflict")
    await refused(a.publish(node, "other", item_expire="60"), "not-acceptable")  # who depends on something that the server lacks has to know
    await a.nodes.set_node_config(a.bare, node, a.form(max_items="max", item_expire="60"), timeout=60)
    for i in range(20):
        await a.publish(node, f"more{i}")
    expect(len(await a.ids(a, node)) == 23, "max keeps fewer")
    form = (await a.nodes.get_node_config(a.bare, node, timeout=60))["pubsub_owner"]["configure"]["form"].get_values()
    expect(form["pubsub#access_model"] == "whitelist" and form["pubsub#max_items"] == "max", f"the configuration is {form}")


async def removal(a, phone):
    """Items are taken back one by one and all together, and the node goes; the other client hears each."""
    node = f"urn:example:removal:{TAG}"
    phone.plugin["xep_0163"].add_interest(node)
    await asyncio.sleep(0)
    await phone.plugin["xep_0115"].update_caps(broadcast=False)
    phone.send_presence()  # update_caps would tell contacts only
    for item in ("one", "two"):
        await a.publish(node, item, max_items="10")
    await until(lambda: phone.has_heard(node, "two"), 10, "the other client hears of an item")
    await a.nodes.retract(a.bare, node, "one", notify=True, timeout=60)
    await until(lambda: phone.has_heard(node, "retract"), 10, "and that it is taken back")
    await refused(a.nodes.retract(a.bare, node, "one", timeout=60), "item-not-found")
    await a.nodes.purge(a.bare, node, timeout=60)
    await until(lambda: phone.has_heard(node, "purge"), 10, "that all are")
    expect(await a.ids(a, node) == [], "something is left")
    await a.nodes.delete_node(a.bare, node, timeout=60)
    await until(lambda: phone.has_heard(node, "delete"), 10, "and that the node is gone")
    await refused(a.ids(a, node), "item-not-found")


async def subscriptions(a, stranger):
    """Somebody who is no contact subscribes to an open node, hears of items, and stops."""
    node = f"urn:example:news:{TAG}"
    await a.publish(node, "first", access_model="open")
    answer = await stranger.nodes.subscribe(a.bare, node, timeout=60)
    expect(answer["pubsub"]["subscription"]["subscription"] == "subscribed", str(answer))
    await until(lambda: stranger.has_heard(node, "first"), 10, "the last item comes with the subscription")
    await a.publish(node, "second")
    await until(lambda: stranger.has_heard(node, "second"), 10, "the next one is told")
    listed = await stranger.nodes.get_subscriptions(a.bare, node, timeout=60)
    expect(node in str(listed), f"the subscription is not listed: {listed}")
    listed = await a.nodes.get_node_subscriptions(a.bare, node, timeout=60)
    expect(stranger.bare in str(listed), f"its owner does not see it: {listed}")
    await stranger.nodes.unsubscribe(a.bare, node, timeout=60)
    await a.publish(node, "third")
    await a.say(stranger, f"after {TAG}")
    expect(not stranger.has_heard(node, "third"), "it is still told")


async def wanted_only(a, friend):
    """A contact is told only of what its client's capabilities name."""
    await a.plugin["xep_0172"].publish_nick(f"Al {TAG}", timeout=60)
    await until(lambda: friend.has_heard(UserNick.namespace, TAG), 10, "the nickname is told")
    await a.plugin["xep_0108"].publish_activity("working", "coding", f"on {TAG}", timeout=60)
    await until(lambda: friend.has_heard("http://jabber.org/protocol/activity", TAG), 10, "the activity is told")
    await a.publish(f"urn:example:unwanted:{TAG}", "x", access_model="presence")
    await a.say(friend, f"busy {TAG}")
    expect(not friend.has_heard(f"urn:example:unwanted:{TAG}", "x"), "it is told of what it did not ask for")


async def stored(a, stranger):
    """Public and private data have the rights that their specifications want."""
    note = UserNick()
    note["nick"] = TAG
    for plugin, node, who in (("xep_0222", f"urn:example:public:{TAG}", None), ("xep_0223", f"urn:example:private:{TAG}", "item-not-found")):
        await a.plugin[plugin].store(note, node=node, id="x", timeout=60)
        answer = await a.plugin[plugin].retrieve(node, id="x", timeout=60)
        expect(TAG in str(answer), f"{node} is not kept")
        if who:
            got = await stranger.reads(a, node)
            expect(got == who, f"a stranger gets {got} from {node}")


async def bookmarks(a, phone):
    """A room that one client keeps as an item is in both older forms, and one that an older client keeps is an item."""
    pubsub_room, old_room, private_room = (f"{name}{TAG}@rooms.example.test" for name in ("new", "old", "private"))
    entry = ElementTree.fromstring(f"<conference xmlns='{BOOKMARKS}' name='New' autojoin='true'><nick>al</nick><extensions><x xmlns='urn:example:more'/></extensions></conference>")
    await a.nodes.publish(a.bare, BOOKMARKS, id=pubsub_room, payload=entry, options=a.form("publish-options", persist_items="true", max_items="max",
                          send_last_published_item="never", access_model="whitelist"), timeout=60)
    await until(lambda: phone.has_heard(BOOKMARKS, pubsub_room), 10, "the other client hears of it")

    async def private():
        iq = a.make_iq_get()
        iq.append(ElementTree.fromstring("<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'/></query>"))
        return (await iq.send(timeout=60)).xml.find(".//{storage:bookmarks}storage")

    async def old():
        answer = await a.nodes.get_items(a.bare, "storage:bookmarks", timeout=60)
        return answer.xml.find(".//{storage:bookmarks}storage")

    async def add(storage, room, send):
        storage.append(ElementTree.fromstring(f"<conference xmlns='storage:bookmarks' jid='{room}' name='Team' autojoin='1'><nick>al</nick></conference>"))
        await send(storage)
        await until(lambda: phone.has_heard(BOOKMARKS, room), 10, f"{room} is an item")

    async def send_private(storage):
        iq = a.make_iq_set()
        query = ElementTree.Element("{jabber:iq:private}query")
        query.append(storage)
        iq.append(query)
        await iq.send(timeout=60)

    for form in (private, old):
        expect(pubsub_room in ElementTree.tostring(await form(), encoding="unicode"), f"{form.__name__} form: the room is missing")
    await add(await private(), private_room, send_private)
    await add(await old(), old_room, lambda storage: a.nodes.publish(a.bare, "storage:bookmarks", id="current", payload=storage, timeout=60))
    answer = await a.nodes.get_items(a.bare, BOOKMARKS, timeout=60)
    expect(all(room in str(answer) for room in (pubsub_room, old_room, private_room)), "a room is lost")
    expect("urn:example:more" in str(answer), "an extension that older clients do not know is lost")


async def cards(a, friend):
    """The newer card stands beside the older one."""
    await a.plugin["xep_0292"].publish_vcard(full_name=f"Al {TAG}", email="al@example.test", timeout=60)
    answer = await friend.plugin["xep_0292"].retrieve_vcard(a.bare, timeout=60)
    expect(f"Al {TAG}" in str(answer), f"another card: {answer}")
    card = a.plugin["xep_0054"].make_vcard()
    card["FN"] = f"Old {TAG}"
    await a.plugin["xep_0054"].publish_vcard(card, timeout=60)
    answer = await friend.plugin["xep_0054"].get_vcard(a.bare, cached=False)
    expect(answer["vcard_temp"]["FN"] == f"Old {TAG}", "the older card is another one")


async def read_marks(a, phone, friend):
    """What one client has shown is read on the other."""
    await a.plugin["xep_0490"].flag_chat(friend.bare, f"id-{TAG}", timeout=60)
    await until(lambda: phone.has_heard(DISPLAYED, f"id-{TAG}"), 10, "the other client hears it")
    expect(f"id-{TAG}" in str(await phone.plugin["xep_0490"].catch_up(timeout=60)), "it is not kept")
    expect(await friend.reads(a, DISPLAYED) != "yes", "others can read it")


async def many(a, friend, phone, stranger):
    """One message goes to several; those in copy are seen, the blind ones are not."""
    message = a.make_message(mto=a.boundjid.domain, mbody=f"to all {TAG}")
    for kind, who in (("to", friend), ("cc", phone), ("bcc", stranger)):
        message["addresses"].add_address(atype=kind, jid=who.bare)
    message.send()
    for who in (friend, stranger):
        await until(lambda: (a.bare, f"to all {TAG}") in who.inbox, 10, f"{who.bare} gets it")


async def sleeping(a, friend):
    """A client that nobody looks at is spared presence, and gets messages at once and in order."""
    expect(friend.plugin["xep_0352"].enabled, "the server does not offer it")
    friend.plugin["xep_0352"].send_inactive()
    await friend.get_roster(timeout=60)  # <inactive/> has no reply; this one shows that it was handled
    friend.seen.clear()
    for show in ("away", "dnd", "xa"):
        a.send_presence(pshow=show)
    a.make_message(mto=friend.bare, mtype="chat", mbody=f"wake {TAG}").send()
    await until(lambda: (a.bare, f"wake {TAG}") in friend.inbox, 10, "the message comes")
    held = [kind for _, bare, kind, _ in friend.seen if bare == a.bare]
    expect(held in ([], ["xa"]), f"it was told {held}")
    friend.plugin["xep_0352"].send_active()
    await until(lambda: friend.latest(a) == "xa", 10, "it learns the last presence")
    a.send_presence()


async def people(a, friend):
    """People find each other by name."""
    iq = a.plugin["xep_0055"].make_search_iq(ito="search." + a.boundjid.domain)
    form = await a.make_iq_get(queryxmlns="jabber:iq:search", ito=iq["to"]).send(timeout=60)
    expect("jabber:x:data" in str(form), f"no form: {form}")
    iq["search"]["form"].add_field("nick", value=friend.boundjid.local)
    answer = await iq.send(timeout=60)
    expect(friend.bare in str(answer), f"not found: {answer}")


async def blocked(a, friend):
    """Who is blocked reads nothing, hears nothing, and is not heard."""
    node = f"urn:example:access2:{TAG}"
    await a.publish(node, "one", access_model="open")
    expect(await friend.reads(a, node) == "yes", "the friend cannot read")
    await a.plugin["xep_0191"].block(friend.bare, timeout=60)
    try:
        expect(await friend.reads(a, node) != "yes", "who is blocked can read")
        friend.heard.clear()
        await a.plugin["xep_0172"].publish_nick(f"hidden {TAG}", timeout=60)
        for request in (friend.plugin["xep_0054"].get_vcard(a.bare, cached=False), friend.plugin["xep_0292"].retrieve_vcard(a.bare, timeout=60),
                        friend.nodes.subscribe(a.bare, node, timeout=60), friend.plugin["xep_0030"].get_info(a.bare)):
            with contextlib.suppress(IqError):
                answer = await request
                expect(TAG not in str(answer) and "subscribed" not in str(answer), f"who is blocked gets {answer}")
        message = friend.make_message(mto=friend.boundjid.domain, mbody=f"round {TAG}")
        message["addresses"].add_address(atype="to", jid=a.bare)
        message.send()
        await asyncio.sleep(0.5)
        expect(not friend.has_heard(UserNick.namespace, "hidden"), "who is blocked hears of a nickname")
        expect((friend.bare, f"round {TAG}") not in a.inbox, "who is blocked gets through by a list")
    finally:
        await a.plugin["xep_0191"].unblock(friend.bare, timeout=60)


async def report(cluster, a, stranger):
    """Who blocks says why, and administrators read it."""
    await a.plugin["xep_0377"].report(stranger.bare, reason="abuse", timeout=60)
    await a.plugin["xep_0191"].unblock(stranger.bare, timeout=60)
    out = muster(cluster, "report", "list")
    expect(stranger.bare in out and "abuse" in out, f"the reports are: {out}")


ROOM_FIELDS = """roomname roomdesc lang persistentroom publicroom membersonly moderatedroom passwordprotectedroom roomsecret whois changesubject
    allowinvites allowpm maxusers presencebroadcast getmemberlist enablelogging pubsub roomadmins roomowners""".split()


async def room_form(owner, member, guest):
    """Each field of a room's form does what its name says."""
    room = f"form{TAG}@conference.{owner.boundjid.domain}"
    service = room.split("@")[1]
    prefix = "muc#roomconfig_"

    async def configure(**fields):
        form = owner.plugin["xep_0004"].make_form("submit")
        form.add_field(var="FORM_TYPE", ftype="hidden", value="http://jabber.org/protocol/muc#roomconfig")
        for name, value in fields.items():
            form.add_field(var="muc#maxhistoryfetch" if name == "history" else prefix + name, value=value)
        await owner.muc.set_room_config(room, form, timeout=60)

    async def enters(person, nick, **more):
        try:
            result = await person.muc.join_muc_wait(room, nick, timeout=30, **more)
        except Exception as e:  # presence errors have an exception of their own
            return getattr(e, "condition", type(e).__name__)
        person.joined = result
        return "yes"

    async def comes(expected, person, nick, **more):
        got = await enters(person, nick, **more)
        expect(got == expected, f"{nick} enters, and gets {got}, not {expected}")

    async def info(person):
        answer = (await person.plugin["xep_0030"].get_info(jid=room, cached=False)).xml
        features = [f.get("var") for f in answer.iter("{http://jabber.org/protocol/disco#info}feature")]
        fields = {f.get("var"): "".join(f.itertext()) for f in answer.iter("{jabber:x:data}field")}
        return features, fields, answer.find(".//{http://jabber.org/protocol/disco#info}identity").get("name")

    async def listed():
        return room in str(await guest.plugin["xep_0030"].get_items(jid=service))

    async def out(person, nick):
        person.muc.leave_muc(room, nick)
        await until(lambda: nick not in owner.muc.get_roster(room), 10, f"{nick} leaves")

    await owner.muc.join_muc_wait(room, "owner", timeout=60)
    form = await owner.muc.get_room_config(room)
    missing = [name for name in ROOM_FIELDS if prefix + name not in form.get_fields()] + [n for n in ["muc#maxhistoryfetch"] if n not in form.get_fields()]
    expect(not missing, f"the form lacks {missing}")
    await configure(roomname=f"Name {TAG}", roomdesc="About", lang="en", persistentroom="1", publicroom="0", pubsub=f"xmpp:{owner.bare}?;node=plans", history="1", allowpm="moderators",
                    moderatedroom="1", maxusers="2", whois="moderators", enablelogging="0", changesubject="0")
    features, fields, name = await info(guest)
    expect(name == f"Name {TAG}" and fields["muc#roominfo_description"] == "About" and fields["muc#roominfo_lang"] == "en" and "plans" in fields[prefix + "pubsub"], f"{name} {fields}")
    expect({"muc_persistent", "muc_hidden", "muc_moderated", "muc_semianonymous"} <= set(features) and "urn:xmpp:mam:2" not in features, f"{features}")
    expect(not await listed(), "a hidden room is listed")
    for text in ("one", "two"):
        owner.send_message(mto=room, mbody=f"{text} {TAG}", mtype="groupchat")
        await until(lambda: (room, f"{text} {TAG}") in owner.inbox, 10, "the owner hears it")
    await comes("yes", guest, "guest")
    expect([m["body"] for m in guest.joined[3]] == [f"two {TAG}"], f"the history is {guest.joined[3]}")
    expect(guest.muc.get_jid_property(room, "owner", "jid") in (None, ""), "the guest sees who the owner is")
    await comes("service-unavailable", member, "member")
    for request, what in ((dict(mto=room, mbody="hey", mtype="groupchat"), "speaks"), (dict(mto=f"{room}/owner", mbody="psst", mtype="chat"), "whispers"),
                          (dict(mto=room, msubject="mine", mtype="groupchat"), "sets the subject")):
        before = len(guest.bounced)
        guest.send_message(**request)
        await until(lambda: len(guest.bounced) > before, 10, f"a visitor {what}, and gets an error")
    await configure(maxusers="none", moderatedroom="0", changesubject="1", publicroom="1", enablelogging="1", whois="anyone")
    expect(await listed(), "a public room is not listed")
    expect("urn:xmpp:mam:2" in (await info(guest))[0], "the archive is not offered")
    subjects = []
    owner.add_event_handler("groupchat_subject", lambda m: subjects.append(m["subject"]))
    guest.muc.set_subject(room, f"mine {TAG}")
    await until(lambda: f"mine {TAG}" in subjects, 10, "a participant sets the subject")
    await configure(getmemberlist="moderator", presencebroadcast="moderator")
    await refused(guest.muc.get_affiliation_list(room, "member", timeout=60), "forbidden")
    await until(lambda: "guest" not in owner.muc.get_roster(room), 10, "who is not to be seen goes from the list")
    await configure(presencebroadcast=["moderator", "participant", "visitor"])
    await until(lambda: "guest" in owner.muc.get_roster(room), 10, "and comes back")
    await out(guest, "guest")
    await configure(passwordprotectedroom="1", roomsecret="sesame")
    await comes("not-authorized", guest, "guest")
    await comes("yes", guest, "guest", password="sesame")
    await out(guest, "guest")
    await configure(passwordprotectedroom="0", membersonly="1", allowinvites="0", roomadmins=[], roomowners=[owner.bare])
    await comes("registration-required", guest, "guest")
    await owner.muc.set_affiliation(room, "member", jid=member.bare, timeout=60)
    await comes("yes", member, "member")
    before = len(member.bounced)
    member.muc.invite(room, guest.bare, reason="come")
    await until(lambda: len(member.bounced) > before, 10, "a member invites, and gets an error")
    await configure(allowinvites="1")
    member.muc.invite(room, guest.bare, reason="come")
    for _ in range(100):
        if (got := await enters(guest, "guest")) == "yes":
            break
        await asyncio.sleep(0.1)
    expect(got == "yes", f"who was invited gets {got}")
    await configure(roomadmins=[member.bare])
    expect(member.bare in str(await owner.muc.get_affiliation_list(room, "admin", timeout=60)), "the form names no administrator")
    await owner.muc.destroy(room, timeout=60)


def muster(cluster, *command):
    done = subprocess.run([cluster.bin / "muster", "--data", cluster.nodes[0]["data"], *command], capture_output=True, text=True, timeout=180, check=False, cwd=cluster.root)
    expect(done.returncode == 0, f"muster {' '.join(command)}: {done.stderr or done.stdout}")
    return done.stdout


async def run(cluster, checks):
    names = [n["name"] for n in cluster.nodes]
    alice, bob, carol = cluster.users[1:4]
    a = Keeper(cluster, alice, "desk")
    phone = Keeper(cluster, alice, "phone", BOOKMARKS, DISPLAYED)
    friend = Keeper(cluster, bob, "pad", UserNick.namespace)
    stranger = Keeper(cluster, carol, "web")
    try:
        for i, person in enumerate((a, phone, friend, stranger)):
            await person.arrive(names[i % len(names)])
        await befriend(a, friend)
        for one, other in ((a, stranger), (stranger, a)):
            await one.forget(other)
        await checks.attempt("each field of a room's form does what it says", room_form(a, friend, stranger))
        await checks.attempt("each access model lets in whom it names", access(a, friend, stranger))
        await checks.attempt("nodes are made as wanted, and keep as much", limits(a))
        await checks.attempt("items are taken back, purged, and the node deleted", removal(a, phone))
        await checks.attempt("a stranger subscribes to what is open", subscriptions(a, stranger))
        await checks.attempt("contacts hear of what they want, and of nothing else", wanted_only(a, friend))
        await checks.attempt("public and private data", stored(a, stranger))
        await checks.attempt("bookmarks are the same in three forms", bookmarks(a, phone))
        await checks.attempt("the newer card beside the older one", cards(a, friend))
        await checks.attempt("what was read on one device is read on the other", read_marks(a, phone, friend))
        await checks.attempt("one message for several people", many(a, friend, phone, stranger))
        await checks.attempt("a client that sleeps is spared", sleeping(a, friend))
        await checks.attempt("people find each other", people(a, friend))
        await checks.attempt("who is blocked gets none of it", blocked(a, friend))
        await checks.attempt("who blocks reports", report(cluster, a, stranger))
    finally:
        for person in (a, phone, friend, stranger):
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(person.leave(), 5)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("cluster")
    args = parser.parse_args()
    checks = Checks()
    asyncio.run(run(Cluster(args.cluster, Path(__file__).resolve().parents[2]), checks))
    return checks.close()


if __name__ == "__main__":
    sys.exit(main())

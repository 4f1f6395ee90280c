"""Two peered demo clusters: slixmpp clients chat, see presence and share a MUC room, also through kill -9 on both sides.

    peering.py     BIN names the directory of muster and musterd; PEERING_PORTS is the port offset of the first cluster
"""

import asyncio
import os
import shutil
import sys
import tempfile
from pathlib import Path

from checks import Checks, expect, until
from mesh import DOMAIN, Site, pair
from person import Person, befriend
from slixmpp.exceptions import IqError, IqTimeout

PORTS = int(os.environ.get("PEERING_PORTS", "13400"))
ROOM, ALIAS = f"team@conference.{DOMAIN}", f"team@conference-emea.{DOMAIN}"


def texts(reader: Person, sender: str, prefix: str) -> list[str]:
    return [body for source, body in reader.inbox if source == sender and body.startswith(prefix)]


async def show(subject: Person, watcher: Person, state: str) -> None:
    subject.send_presence(pshow=state)
    await watcher.sees(subject, state, 30)


async def contacts(erin: Person, paul: Person) -> None:
    await befriend(erin, paul)
    await show(erin, paul, "away")
    await show(paul, erin, "dnd")


async def chat(erin: Person, paul: Person, prefix: str, victims: list[tuple[Site, str]]) -> str:
    """Both write 60 messages; halfway through, the victims are killed."""
    sent = [f"{prefix} {n}" for n in range(60)]
    for n, text in enumerate(sent):
        erin.send_message(paul.bare, text, mtype="chat")
        paul.send_message(erin.bare, text, mtype="chat")
        await asyncio.sleep(0.005)
        if n == len(sent) // 2:
            for site, node in victims:
                site.cluster.kill(node)
    for reader, writer in ((erin, paul), (paul, erin)):
        await until(lambda r=reader, w=writer: sent[-1] in texts(r, w.bare, prefix), 60, f"{reader.bare} has the last message")
        got = texts(reader, writer.bare, prefix)
        expect(got == sent, f"{reader.bare} got {got}; bounced: {writer.bounces}")
    return f"{len(sent)} each way"


async def talk(erin: Person, paul: Person, text: str) -> None:
    for speaker, room in ((paul, ALIAS), (erin, ROOM)):
        body = f"{text} from {speaker.bare}"
        speaker.send_message(room, body, mtype="groupchat")
        await until(lambda b=body: (ROOM, b) in erin.inbox and (ALIAS, b) in paul.inbox, 30, f"both get {body!r}")


async def share_room(erin: Person, paul: Person) -> None:
    await erin.plugin["xep_0045"].join_muc_wait(ROOM, "erin", timeout=60)
    await erin.plugin["xep_0045"].set_room_config(ROOM, erin.plugin["xep_0004"].make_form("submit"))
    invitations: list[str] = []
    paul.add_event_handler("groupchat_invite", lambda message: invitations.append(str(message["from"])))
    erin.plugin["xep_0045"].invite(ROOM, paul.bare)
    await until(lambda: bool(invitations), 30, "paul is invited")
    expect(invitations == [ALIAS], f"invited to {invitations}")
    await paul.plugin["xep_0045"].join_muc_wait(ALIAS, "paul", timeout=60)
    await talk(erin, paul, "hello")


async def room_continues(erin: Person, paul: Person) -> str:
    """paul checks his membership as clients do (XEP-0410). A join that the room's backup node had not copied yet is lost."""
    outcome = "paul stayed in the room"
    while True:
        try:
            await paul.plugin["xep_0199"].send_ping(f"{ALIAS}/paul", timeout=2)
            break
        except IqTimeout:
            continue
        except IqError as error:
            if error.condition == "not-acceptable":
                outcome = "paul joined again"
                await paul.plugin["xep_0045"].join_muc_wait(ALIAS, "paul", timeout=60)
            await asyncio.sleep(0.2)
    await talk(erin, paul, "still here")
    return outcome


async def cluster_fails(apac: Site, erin: Person, paul: Person, account: dict[str, str]) -> None:
    """The rest of paul's cluster is killed. erin sees him go, and her message waits for the restart."""
    for node in ("node1", "node3"):
        apac.cluster.kill(node)
    erin.send_message(paul.bare, "queued", mtype="chat")
    await erin.sees(paul, "unavailable", 40)
    await until(lambda: "paul" not in erin.plugin["xep_0045"].get_roster(ROOM), 30, "paul has left the room")
    await asyncio.gather(*(asyncio.to_thread(apac.cluster.start, node["name"]) for node in apac.cluster.nodes))
    again = await Person(apac.cluster, account).arrive("node1", 60)
    try:
        await until(lambda: (erin.bare, "queued") in again.inbox, 60, "the queued message arrives")
        await erin.sees(again, "available", 30)
        await again.sees(erin, "xa", 30)
    finally:
        await again.leave()


async def play(checks: Checks, emea: Site, apac: Site) -> None:
    await asyncio.gather(emea.started(), apac.started())
    account = apac.create("paul")
    erin, paul = Person(emea.cluster, emea.create("erin")), Person(apac.cluster, account)
    pair(emea, apac)
    for person in (erin, paul):
        person.register_plugin("xep_0004")
        person.register_plugin("xep_0045")
        await person.arrive("node1")
    try:
        await checks.attempt("users of two clusters subscribe and see each other", contacts(erin, paul), 90)
        await checks.attempt("an invited user of the peer talks in a room", share_room(erin, paul), 90)
        await checks.attempt("messages arrive once and in order", chat(erin, paul, "calm", []), 90)
        await checks.attempt("likewise while a node of each cluster is killed", chat(erin, paul, "storm", [(emea, "node2"), (apac, "node2")]), 120)
        await checks.attempt("presence continues", show(erin, paul, "xa"), 60)
        await checks.attempt("the room continues", room_continues(erin, paul), 120)
        await checks.attempt("a dead cluster's user is unavailable, and gets queued messages after the restart", cluster_fails(apac, erin, paul, account), 240)
    finally:
        await asyncio.gather(erin.leave(), paul.leave())


async def main() -> int:
    work, checks = Path(tempfile.mkdtemp(prefix="peering.")), Checks()
    sites = [Site(work, "emea", PORTS, 3), Site(work, "apac", PORTS + 200, 3)]
    try:
        await play(checks, *sites)
    finally:
        for site in sites:
            site.stop()
        for site in sites:
            site.wait()
        if os.environ.get("KEEP"):
            print("kept:", work)
        else:
            shutil.rmtree(work)
    return checks.close()


sys.exit(asyncio.run(main()))

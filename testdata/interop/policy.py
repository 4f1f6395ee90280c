"""Privacy lists, invisibility, ethical walls and the example compliance server, with slixmpp on a cluster.

    policy.py run/cluster.json
"""

import asyncio
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from xml.etree.ElementTree import fromstring

from checks import Checks, expect, until
from cluster import Cluster
from person import Person, befriend

ROOT = Path(__file__).resolve().parents[2]
cluster = Cluster(sys.argv[1], ROOT)
nodes = [node["name"] for node in cluster.nodes]


def muster(*args: str, check: bool = True) -> str:
    command = [str(cluster.bin / "muster"), "--data", cluster.nodes[0]["data"], *args]
    return subprocess.run(command, capture_output=True, text=True, check=check, timeout=60).stdout


async def privacy(who: Person, child: str) -> None:
    request = who.make_iq_set()
    request.append(fromstring(f"<query xmlns='jabber:iq:privacy'>{child}</query>"))
    await request.send(timeout=60)


async def bounces(sender: Person, to: Person, body: str, condition: str) -> None:
    errors = []  # as XML, because slixmpp does not know the condition policy-violation
    sender.add_event_handler("message_error", lambda message: errors.append(str(message)), disposable=True)
    sender.send_message(to.bare, body, mtype="chat")
    await until(lambda: errors, 30, "an error")
    expect(f"<{condition} " in errors[0], errors[0])


async def invisible(alice: Person, bob: Person) -> None:
    await privacy(alice, "<list name='invisible'><item action='deny' order='1'><presence-out/></item></list>")
    await privacy(alice, "<active name='invisible'/>")
    await bob.sees(alice, "unavailable", 30)
    alice.send_presence(pshow="away")
    await alice.say(bob, "still here", 30)
    expect(bob.latest(alice) == "unavailable", f"bob sees {bob.latest(alice)}")


async def resumed(alice: Person, bob: Person) -> None:
    done = asyncio.Event()
    alice.add_event_handler("session_resumed", lambda _: done.set())
    alice.transport.abort()
    await alice.dropped.wait()
    seen = len(bob.seen)
    alice.connect(*cluster.address(nodes[-1]))
    await done.wait()
    alice.send_presence(pshow="dnd")
    await alice.say(bob, "from another node", 30)
    expect(all(bare != alice.bare for _, bare, _, _ in bob.seen[seen:]), f"bob saw {bob.seen[seen:]}")
    await privacy(alice, "<active/>")
    await bob.sees(alice, "dnd", 30)
    await privacy(alice, "<list name='invisible'/>")


async def blocklist(alice: Person, bob: Person) -> None:
    await privacy(alice, f"<list name='main'><item type='jid' value='{bob.bare}' action='deny' order='1'/></list>")
    await privacy(alice, "<default name='main'/>")
    blocked = await alice.plugin["xep_0191"].get_blocked(timeout=60)
    expect([item.get("jid") for item in blocked.xml[0]] == [bob.bare], str(blocked))
    await bounces(bob, alice, "blocked", "service-unavailable")
    await alice.plugin["xep_0191"].unblock(bob.bare, timeout=60)
    await bob.sees(alice, "dnd", 30)
    await bob.say(alice, "unblocked", 30)


async def wall(alice: Person, bob: Person) -> None:
    muster("wall", "add-members", "research", alice.bare)
    muster("wall", "add-members", "trading", bob.bare)
    muster("wall", "set", "deal", "--side-a", "group:research", "--side-b", "group:trading")
    try:
        await bob.sees(alice, "unavailable", 30)
        await alice.sees(bob, "unavailable", 30)
        await bounces(bob, alice, "across the wall", "policy-violation")
        expect("deal" in muster("wall", "test", bob.bare, alice.bare), "wall check does not name the wall")
    finally:
        muster("wall", "delete", "deal")
    await bob.sees(alice, "dnd", 30)
    await alice.sees(bob, "available", 30)


def start_server(domain: str, secret: str, node: dict) -> subprocess.Popen:
    command = [sys.executable, str(ROOT / "docs/examples/compliance_server.py"), domain, node["addresses"]["component"]]
    return subprocess.Popen(command, env={**os.environ, "COMPONENT_SECRET": secret}, stdout=subprocess.DEVNULL)


def await_servers() -> None:
    end = time.monotonic() + 60
    while "2 of 2" not in (report := muster("policy", "test", check=False)):
        expect(time.monotonic() < end, report)
        time.sleep(0.2)


async def masked(alice: Person, bob: Person, label: str) -> None:
    """Sends until the message arrives: on a loaded machine, the working server may time out too."""
    wanted = (alice.bare, f"{label} [card number]")
    while wanted not in bob.inbox:
        errors = len(alice.bounces)
        alice.send_message(bob.bare, f"{label} 4111 1111 1111 1111", mtype="chat")
        await until(lambda errors=errors: wanted in bob.inbox or len(alice.bounces) > errors, 30, "the masked message")
        await asyncio.sleep(0.1)
    expect(not any("4111" in body for _, body in bob.inbox), str(bob.inbox))


async def compliance(checks: Checks, alice: Person, bob: Person) -> None:
    domains = [f"dlp{n}.{cluster.domain}" for n in (1, 2)]
    muster("settings", "set", "components.domains", " ".join(domains))
    secrets = {c["domain"]: c["secret"] for c in json.loads(muster("component", "list", "--json"))["components"]}
    servers = [start_server(domain, secrets[domain], cluster.nodes[n % len(nodes)]) for n, domain in enumerate(domains)]
    try:
        muster("settings", "set", "policy.timeout", "3s")  # the machine may be loaded
        muster("settings", "set", "policy.servers", " ".join(domains))
        await asyncio.to_thread(await_servers)
        await checks.attempt("the compliance server rewrites a message", masked(alice, bob, "pay with"), 60)
        await checks.attempt("it allows a message", bob.say(alice, "lunch?", 30), 35)
        await checks.attempt("it rejects a message", bounces(alice, bob, "About Project Falcon", "policy-violation"), 35)
        await asyncio.to_thread(muster, "settings", "set", "policy.timeout", "1s")
        servers[0].send_signal(signal.SIGSTOP)
        await checks.attempt("the second server replaces one that hangs", asyncio.gather(masked(alice, bob, "or"), masked(bob, alice, "or")), 60)
        for server in servers:
            server.kill()
        await checks.attempt("fail-closed rejects without a server", bounces(alice, bob, "anyone?", "resource-constraint"), 35)
    finally:
        for server in servers:
            server.kill()
            server.wait()
        for name in ("policy.servers", "policy.timeout", "components.domains"):
            muster("settings", "reset", name)


async def main() -> int:
    checks, people = Checks(), []
    for name, node in (("policy-alice", nodes[0]), ("policy-bob", nodes[1 % len(nodes)])):
        user = {"jid": f"{name}@{cluster.domain}", "password": os.urandom(12).hex()}
        create = [str(cluster.bin / "muster"), "--data", cluster.node(node)["data"], "user", "create", "--stdin", user["jid"]]
        await asyncio.to_thread(subprocess.run, create, input=user["password"], text=True, capture_output=True, check=True, timeout=60)
        person = Person(cluster, user)
        person.register_plugin("xep_0198")
        people.append(await person.arrive(node))
    alice, bob = people
    await befriend(alice, bob)
    await bob.sees(alice, "available", 30)
    await checks.attempt("an invisible user chats and appears offline", invisible(alice, bob), 90)
    await checks.attempt("the active list survives resumption on another node", resumed(alice, bob), 90)
    await checks.attempt("the default list is the blocklist", blocklist(alice, bob), 90)
    await checks.attempt("a wall stops presence and messages until it is deleted", wall(alice, bob), 120)
    await compliance(checks, alice, bob)
    for person in people:
        await person.leave()
        muster("user", "delete", "--yes", person.bare)
    return checks.close()


sys.exit(asyncio.run(main()))

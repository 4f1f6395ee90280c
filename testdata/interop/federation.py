"""Muster, ejabberd and Prosody as companies' servers: people subscribe, chat and go on while the other side is down.

    federation.py            BIN names the folder of muster and musterd; the others are installed with apt
    AWAY=3600 federation.py  the partner is switched off for an hour, not for three seconds
"""

import asyncio
import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from checks import Checks, expect, until
from cluster import Cluster
from names import Names
from partners import Ejabberd, Partner, Prosody
from person import Person

ROOT = Path(__file__).resolve().parents[2]
BIN = Path(os.environ.get("BIN", ROOT / "bin"))
PORTS = int(os.environ.get("FEDERATION_PORTS", "11200"))
AWAY = float(os.environ.get("AWAY", "3"))  # seconds for which the partner is switched off
HOME, PROSODY, EJABBERD = "muster.example", "prosody.example", "ejabberd.example"


class Home:
    """A demo cluster of its own, whose domain Prosody resolves."""

    def __init__(self, work: Path) -> None:
        self.run = work / "run"
        self.log = (work / "log").open("wb")
        self.process = subprocess.Popen(
            [BIN / "muster", "demo", "run", "--binary", BIN / "musterd", "--dir", self.run, "--nodes", "3", "--domain", HOME, "--ports", str(PORTS)],
            stdout=self.log, stderr=self.log, cwd=ROOT,
        )  # fmt: skip
        self.logname = work / "log"

    async def up(self) -> Cluster:
        await until(lambda: b"What to do next" in self.logname.read_bytes(), 180, "the cluster is up")
        return Cluster(self.run / "cluster.json", ROOT)

    def muster(self, *args: str) -> str:
        done = subprocess.run([BIN / "muster", "--data", self.run / "node1" / "data", *args], capture_output=True, text=True, check=False, timeout=60)
        if done.returncode not in (0, 22):  # 22: what it tried does not work, and it says why
            raise RuntimeError(f"muster {' '.join(args[:3])}: {done.stderr}{done.stdout}")
        return done.stdout

    def stop(self) -> None:
        self.process.send_signal(signal.SIGINT)
        self.process.wait(120)


def listens(port: int) -> bool:
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0


async def connect(person: Person, host: str, port: int) -> None:
    person.connect(host, port)
    await until(lambda: person.session_bind_event.is_set(), 30, f"{person.bare} is online")
    person.send_presence()
    await person.get_roster()


async def meet(checks: Checks, alice: Person, bob: Person, partner: Partner) -> None:
    """What two people do who have accounts on two servers."""
    where = partner.domain
    alice.send_presence_subscription(bob.bare)
    bob.send_presence_subscription(alice.bare)
    await checks.attempt(f"{where}: alice sees that {bob.boundjid.user} is there", until(lambda: any(s[1] == bob.bare and s[2] == "available" for s in alice.seen), 20, "it is seen"), 25)
    await checks.attempt(f"{where}: {bob.boundjid.user} sees that alice is there", until(lambda: any(s[1] == alice.bare and s[2] == "available" for s in bob.seen), 20, "it is seen"), 25)
    many = [f"number {n}" for n in range(200)]

    def read(person: Person, other: Person) -> list[str]:
        return [text for sender, text in person.inbox if sender == other.bare and text in many]

    for text in many:
        bob.send_message(alice.bare, text, mtype="chat")
        alice.send_message(bob.bare, text, mtype="chat")
    arrived = until(lambda: read(alice, bob) == many and read(bob, alice) == many, 60, "it is seen")
    await checks.attempt(f"{where}: 200 messages each way, each once and in order", arrived, 65)
    await checks.attempt(f"{where}: each hears of the other's tune", tunes(alice, bob), 45)
    for person in (alice, bob):
        person.register_plugin("xep_0004")
        person.register_plugin("xep_0045")
    await checks.attempt(f"{where}: alice talks in a room of the partner", room(bob, alice, f"lobby@rooms.{where}"), 40)
    await checks.attempt(f"{where}: {bob.boundjid.user} talks in a room of the cluster", room(alice, bob, f"{bob.boundjid.user}@conference.{HOME}"), 40)


async def tunes(*people: Person) -> None:
    """Each hears what the other listens to, since their clients want to know."""
    node, heard = "http://jabber.org/protocol/tune", set()
    for person in people:
        for plugin in ("xep_0060", "xep_0115", "xep_0163", "xep_0118"):
            person.register_plugin(plugin)
        person.add_event_handler("pubsub_publish", lambda m, who=person.bare: heard.add((who, m["from"].bare)))
        person.plugin["xep_0163"].add_interest(node)
        await asyncio.sleep(0)
        await person.plugin["xep_0115"].update_caps(broadcast=False)
        person.send_presence()
    for person, other in (people, reversed(people)):
        for attempt in range(5):  # the publisher's server may still be discovering the other client's capabilities
            await person.plugin["xep_0118"].publish_tune(artist="Finzi", title=f"{person.boundjid.user} {attempt}")
            with contextlib.suppress(AssertionError):
                await until(lambda: (other.bare, person.bare) in heard, 1, "the notification")
                break
        await until(lambda: (other.bare, person.bare) in heard, 20, f"{other.bare} hears of {person.bare}'s tune")


async def play(checks: Checks, home: Home, cluster: Cluster, prosody: Prosody, ejabberd: Ejabberd, names: Names) -> None:
    partners = (prosody, ejabberd)
    home.muster("settings", "set", "federation.authorities", "--", "".join((p.dir / "cert.pem").read_text() for p in partners))
    home.muster("settings", "set", "federation.dns", f"127.0.0.1:{names.port}")
    home.muster("settings", "set", "federation.partners", " ".join(f"{p.domain} *.{p.domain}" for p in partners))
    home.muster("settings", "set", "federation.policy", "partners")
    records = home.muster("domain", "list", "--dns")
    wanted = [f"_xmpp-client._tcp.{HOME}.", f"_xmpp-server._tcp.{HOME}.", f"_xmpp-server._tcp.conference.{HOME}.", f"_xmpp-server._tcp.pubsub.{HOME}.", f"_xmppconnect.{HOME}."]
    checks.record("the DNS records are printed, those of the rooms too", all(w in records for w in wanted), records)
    for partner in partners:
        steps = json.loads(home.muster("federation", "test", partner.domain, "--json"))["steps"]
        checks.record(f"{partner.domain} is reached, step by step", all(s["ok"] for s in steps), str(steps))

    alice = Person(cluster, next(u for u in cluster.users if u["jid"].startswith("alice@")))
    bob = Person(prosody, {"jid": f"bob@{PROSODY}", "password": "secret"})
    carol = Person(ejabberd, {"jid": f"carol@{EJABBERD}", "password": "secret"})
    await connect(alice, *cluster.address("node1"))
    await connect(bob, "127.0.0.1", prosody.client)
    await connect(carol, "127.0.0.1", ejabberd.client)
    await meet(checks, alice, carol, ejabberd)
    carol.leaving = True
    await carol.disconnect()
    await meet(checks, alice, bob, prosody)
    await checks.attempt("the node with the stream is killed: nothing is lost", killed(home, cluster, alice, bob), 120)

    prosody.stop()
    await asyncio.sleep(1)
    written = await write_while_away(alice, bob)
    checks.record("nobody gets an error while the partner is down", not alice.bounces, str(alice.bounces))
    home.muster("settings", "reset", "federation.authorities")
    prosody.start()
    await until(lambda: listens(prosody.client) and listens(prosody.server), 60, "the partner is back")
    steps = json.loads(home.muster("federation", "test", PROSODY, "--json"))["steps"]
    checks.record("an untrusted certificate is named", "not trusted here" in steps[-1].get("problem", ""), steps[-1])
    home.muster("settings", "set", "federation.trust", "dialback")
    back = Person(prosody, {"jid": f"bob@{PROSODY}", "password": "secret"})
    await connect(back, "127.0.0.1", prosody.client)
    begun = time.monotonic()
    await checks.attempt(
        f"what was written in the {AWAY:.0f} s of its absence arrives, once and in order",
        until(lambda: [text for sender, text in back.inbox if sender == alice.bare] == written, 320, "it is seen"), 330,
    )  # fmt: skip
    print(f"{len(written)} messages arrived {time.monotonic() - begun:.1f} s after the reader's log-in")
    back.send_message(alice.bare, "I am back", mtype="chat")
    await checks.attempt("without a trusted certificate dialback proves who is there", until(lambda: (bob.bare, "I am back") in alice.inbox, 20, "it is seen"), 25)
    print(home.muster("federation", "status"))
    for person in (alice, back):
        person.leaving = True
        await person.disconnect()


async def write_while_away(sender: Person, reader: Person) -> list[str]:
    """Writes one message each minute, from the beginning to the end of the absence."""
    end, written = time.monotonic() + AWAY, []
    while not written or time.monotonic() < end:
        written.append(f"while you were away, {len(written)}")
        sender.send_message(reader.bare, written[-1], mtype="chat")
        await asyncio.sleep(min(60, end - time.monotonic()))
    return written


async def room(owner: Person, guest: Person, where: str) -> str:
    heard: dict[str, list[str]] = {owner.bare: [], guest.bare: []}
    for person in (owner, guest):
        person.add_event_handler("groupchat_message", lambda m, p=person: heard[p.bare].append(m["body"]) if m["from"].bare == where else None)
    await owner.plugin["xep_0045"].join_muc_wait(where, "owner", timeout=60)
    await owner.plugin["xep_0045"].set_room_config(where, owner.plugin["xep_0004"].make_form("submit"))
    await owner.plugin["xep_0045"].set_affiliation(where, "member", jid=guest.boundjid.bare)
    await guest.plugin["xep_0045"].join_muc_wait(where, "guest", timeout=60)
    texts = [f"in the room {n}" for n in range(20)]
    for text in texts:
        guest.send_message(where, text, mtype="groupchat")
    await until(lambda: heard[owner.bare] == texts and heard[guest.bare] == texts, 15, f"both hear all in order, not {heard}")
    owner.send_message(where, "the last word", mtype="groupchat")
    await until(lambda: heard[guest.bare] == [*texts, "the last word"], 15, f"the guest hears the owner, not {heard}")
    return f"{len(texts) + 1} messages"


async def killed(home: Home, cluster: Cluster, alice: Person, bob: Person) -> str:
    """Both write while the node dies that has the streams. alice's client is at another one.

    Prosody 0.12 does not resume its streams: it tells its user of each message that it had no confirmation for when the
    connection broke. And it sends what it queued meanwhile behind what came last, so only what Muster sends has to be in order.
    """
    streams = json.loads(home.muster("federation", "status", "--json"))["streams"]
    nodes = [s["node"] for s in streams if s["node"] != "node1"]
    expect(nodes, f"a stream at another node than alice's: {streams}")
    texts = [f"meanwhile {n}" for n in range(100)]
    for i, text in enumerate(texts):
        for sender, reader in ((alice, bob), (bob, alice)):
            message = sender.make_message(reader.bare, text, mtype="chat")
            message["id"] = text
            message.send()
        if i == 40:
            cluster.kill(nodes[0])
        await asyncio.sleep(0.03)
    got = {p.bare: [] for p in (alice, bob)}

    def complete() -> bool:
        for person in (alice, bob):
            got[person.bare] = [t for _, t in person.inbox if t in texts]
        return set(got[bob.bare]) == set(texts) and set(got[alice.bare]) | set(bob.bounced) >= set(texts)

    try:
        await until(complete, 90, "all arrive")
    except AssertionError as late:
        lost = {name: [t for t in texts if t not in g] for name, g in got.items()}
        raise AssertionError(f"{late}; {nodes[0]} was killed, missing: {lost}; errors: {alice.bounces} {bob.bounces}") from late
    twice = {name: len(g) - len(set(g)) for name, g in got.items()}
    expect(list(dict.fromkeys(got[bob.bare])) == texts, f"bob reads them in another order: {got[bob.bare]}")
    cluster.start(nodes[0])
    return f"{len(texts)} each way, twice: {twice}, bob knows that it may not have come: {len(set(bob.bounced))}"


async def main() -> int:
    if missing := [name for name in ("prosody", "ejabberdctl") if not shutil.which(name)]:
        print(f"missing: {missing} (Debian: apt-get install prosody lua-unbound ejabberd)", file=sys.stderr)
        return 1
    work = Path(tempfile.mkdtemp(prefix="federation."))
    checks, home = Checks(), Home(work)
    partners: list[Partner] = []
    try:
        cluster = await home.up()
        ports = [int(n["addresses"]["server"].rpartition(":")[2]) for n in cluster.nodes]
        names = Names({HOME: ports, f"conference.{HOME}": ports})
        names.start()
        local = Names(names.servers, "localhost")  # ejabberd asks the machine for addresses, and DNS for nothing but servers
        local.start()
        prosody = Prosody(work, PROSODY, PORTS + 500, cluster.ca, names.port)
        ejabberd = Ejabberd(work, EJABBERD, PORTS + 600, cluster.ca, local.port)
        for partner, user in ((prosody, "bob"), (ejabberd, "carol")):
            names.servers.update({partner.domain: [partner.server], f"rooms.{partner.domain}": [partner.server]})
            partner.add(user, "secret")
            partners.append(partner)
            partner.start()
        await until(lambda: all(listens(p.client) for p in partners), 180, "both partners listen")
        await play(checks, home, cluster, prosody, ejabberd, names)
    finally:
        home.stop()
        for partner in partners:
            partner.stop()
        if not os.environ.get("KEEP"):
            shutil.rmtree(work)
        else:
            print("kept:", work)
    return checks.close()


sys.exit(asyncio.run(main()))

"""SIP federation: Kamailio with baresip behind it, then SIPp as a Microsoft server in another domain and in both intradomain modes.

sip_federation.py run/cluster.json
"""

import asyncio
import json
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from checks import Checks, expect, until
from cluster import Cluster
from names import Names
from person import Person
from sip_federation_peers import DOMAIN, USER, Baresip, Kamailio, Process, listens
from sip_ports import free_port

HERE = Path(__file__).resolve().parent
SETTINGS = ("domains", "intradomain", "routes", "peer_networks", "authorities")
PAT = SimpleNamespace(bare=USER)
LIMIT = 40  # seconds, before the slack for a busy machine


class Site:
    """The cluster and one of its users."""

    def __init__(self, cluster: Cluster, work: Path) -> None:
        self.cluster, self.work = cluster, work
        self.node: str = cluster.nodes[0]["name"]  # it is never killed
        self.account = cluster.users[-1]
        self.user = Person(cluster, self.account)

    def muster(self, *args: str, given: str = "") -> str:
        command = [self.cluster.bin / "muster", "--data", self.cluster.node(self.node)["data"], *args]
        done = subprocess.run(command, input=given, capture_output=True, text=True, check=False, timeout=120, cwd=self.cluster.root)
        expect(done.returncode in (0, 22), f"muster {' '.join(args[:3])}: {done.stderr}{done.stdout}")  # 22: a test has failed
        return done.stdout

    def set(self, name: str, value: str) -> None:
        self.muster("settings", "set", f"sipfederation.{name}", "--", value)

    def purge_deleted(self) -> None:
        """Basic routing is refused while users that earlier tests deleted can be restored."""
        while deleted := json.loads(self.muster("user", "deleted", "--json"))["users"]:
            for user in deleted:
                self.muster("user", "purge", user["alias"])

    def status(self) -> list[dict[str, Any]]:
        return list(json.loads(self.muster("sipfederation", "status", "--json"))["domains"])

    async def poll(self, condition: Callable[[], bool], what: str) -> None:
        """Waits for a condition that runs a command."""
        deadline = time.monotonic() + 3 * LIMIT
        while not await asyncio.to_thread(condition):
            expect(time.monotonic() < deadline, f"not in time: {what}")
            await asyncio.sleep(0.2)

    async def listed(self, domain: str, routing: str) -> None:
        def everywhere() -> bool:
            return [(row["domain"], row["routing"]) for row in self.status()] == [(domain, routing)] * len(self.cluster.nodes)

        await self.poll(everywhere, f"every node lists {domain}")

    async def bounces(self, to: str, condition: str) -> None:
        self.user.bounces.clear()
        self.user.send_message(to, "Anybody there?", mtype="chat")
        await until(lambda: bool(self.user.bounces), LIMIT, f"the message to {to} bounces")
        expect(self.user.bounces == [condition], f"it bounces with {self.user.bounces}")


class Partner:
    """Interdomain federation with Kamailio."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.proxy = Kamailio(site.work / "kamailio", site.cluster.ca, [n["addresses"]["sip_federation"] for n in site.cluster.nodes])
        self.phone = Baresip(site.work / "baresip", self.proxy, site.user.bare)

    async def connect(self) -> None:
        await self.proxy.start("valid")
        names = Names({DOMAIN: [self.proxy.tls]}, service="_sipfederationtls._tcp.")
        names.start()
        self.site.muster("settings", "set", "federation.dns", f"127.0.0.1:{names.port}")
        self.site.set("authorities", (self.proxy.home / "ca.pem").read_text())
        self.site.set("domains", DOMAIN)
        await self.site.listed(DOMAIN, "interdomain")
        await self.site.poll(lambda: not json.loads(self.test())["failed"], "sipfederation test passes")

    def test(self) -> str:
        return self.site.muster("sipfederation", "test", DOMAIN, "--json")

    async def phone_shows(self, status: str) -> None:
        deadline = time.monotonic() + 3 * LIMIT
        while status not in (contacts := await self.phone.command("contacts")):
            expect(time.monotonic() < deadline, f"baresip does not show {status}: {contacts}")
            await asyncio.sleep(0.05)

    async def subscribe(self) -> None:
        await self.phone.start()
        await self.phone_shows("Online")
        await self.phone.command("presence_online")
        self.site.user.send_presence_subscription(USER)
        await self.site.user.sees(PAT, "available", LIMIT)
        expect((await self.site.user.contacts()).get(USER) == "both", "the subscription is mutual")

    async def chat(self, word: str) -> None:
        user = self.site.user
        user.send_message(USER, f"To SIP {word}", mtype="chat")
        await until(lambda: f"To SIP {word}" in self.phone.log(), LIMIT, "baresip gets the message")
        await self.phone.command("message", f"To XMPP {word}")
        await until(lambda: (USER, f"To XMPP {word}") in user.inbox, LIMIT, "slixmpp gets the message")

    async def presence(self, busy: bool) -> None:
        self.site.user.send_presence(pshow="dnd" if busy else None)
        await self.phone.command("presence_offline" if busy else "presence_online")
        await self.phone_shows("Busy" if busy else "Online")
        await self.site.user.sees(PAT, "unavailable" if busy else "available", LIMIT)

    async def failover(self) -> str:
        site = self.site
        owner = next(row["node"] for row in site.status() if row["inbound_subscriptions"])
        if owner == site.node:
            site.node = site.cluster.nodes[1]["name"]
            await site.user.leave()
            site.user = await Person(site.cluster, site.account).arrive(site.node)
            await self.presence(busy=True)
        site.cluster.kill(owner)
        begun = time.monotonic()
        try:
            await self.presence(busy=False)
            took = time.monotonic() - begun
            await self.chat("after the failover")
        finally:
            await asyncio.to_thread(site.cluster.start, owner)
        return f"presence was right in both directions after {took:.1f} s"

    async def remove(self) -> None:
        self.site.set("domains", "")
        await self.site.user.sees(PAT, "unavailable", LIMIT)
        await until(lambda: "terminated;reason=noresource" in self.phone.log(), LIMIT, "baresip's subscription ends")
        await self.site.bounces(USER, "remote-server-not-found")
        self.site.set("domains", DOMAIN)
        await self.site.user.sees(PAT, "available", LIMIT)

    async def expire(self) -> None:
        queued = f"Queued meanwhile {time.time()}"
        await self.proxy.start("expired")
        await self.site.poll(lambda: "expired" in self.test(), "sipfederation test names the expired certificate")
        self.site.user.send_message(USER, queued, mtype="chat")
        await self.site.poll(lambda: any("expired" in row["state"] for row in self.site.status()), "the status names the expired certificate")
        await self.phone.command("message", "With an expired certificate")
        await until(lambda: re.search(r"TLS (read|connect):.*alert", self.proxy.log()), LIMIT, "a node rejects Kamailio as a client")
        expect(queued not in self.phone.log(), "a message went to a server with an expired certificate")
        expect((USER, "With an expired certificate") not in self.site.user.inbox, "a message came from a server with an expired certificate")
        await self.proxy.start("valid")
        await until(lambda: queued in self.phone.log(), LIMIT, "the queued message is delivered")


class Microsoft(Process):
    """SIPp as a Microsoft server, over TCP."""

    def __init__(self, site: Site) -> None:
        super().__init__(site.work / "sipp")
        self.site, self.port = site, free_port()

    def sipp(self, scenario: str, *more: str) -> list[str]:
        return ["sipp", "-sf", str(HERE / "sipp" / f"microsoft_{scenario}.xml"), "-t", "t1", "-i", "127.0.0.1", "-ci", "127.0.0.1", "-nostdin", *more]

    async def start(self) -> None:
        self.launch(*self.sipp("server", "-p", str(self.port), "-max_reconnect", "-1", "-trace_msg", "-message_file", "messages"))
        await until(lambda: listens(self.port), LIMIT, "SIPp listens")

    def received(self) -> str:
        return (self.home / "messages").read_text(errors="replace")

    async def play(self, scenario: str, sender: str, recipient: str) -> None:
        name, _, domain = recipient.partition("@")
        (self.home / "users.csv").write_text(f"SEQUENTIAL\n{domain};{sender}\n")
        node = self.site.cluster.node(self.site.node)["addresses"]["sip_federation_tcp"]
        command = self.sipp(scenario, "-p", str(free_port()), "-inf", "users.csv", "-s", name, "-m", "1", "-timeout", "100", "-timeout_error", node)
        done = await asyncio.to_thread(subprocess.run, command, cwd=self.home, capture_output=True, text=True, check=False)
        expect(done.returncode == 0, f"{scenario} ended with {done.returncode}: {done.stderr[-600:]}")

    async def federate(self, routing: str) -> None:
        site, user = self.site, self.site.user
        domain = "lync.example" if routing == "interdomain" else site.cluster.domain
        remote = SimpleNamespace(bare=f"lync-{routing}@{domain}")
        site.set("routes", f"{domain}=tcp://127.0.0.1:{self.port}")
        site.set("peer_networks", f"{domain}=127.0.0.1")
        site.set("domains", f"{domain}=microsoft" if routing == "interdomain" else "")
        site.set("intradomain", "" if routing == "interdomain" else f"{domain}={routing}")
        await site.listed(domain, routing)
        if routing == "advanced":
            site.muster("sipfederation", "add-users", f"sip:{remote.bare}")
            await site.bounces(f"unlisted@{domain}", "service-unavailable")
        await self.play("session", remote.bare, user.bare)
        await until(lambda: [text.strip() for sender, text in user.inbox if sender == remote.bare] == ["In the INVITE", "In the session"], LIMIT, "both texts arrive")
        user.send_message(remote.bare, f"Reply by {routing} routing", mtype="chat")
        await until(lambda: f"Reply by {routing} routing" in self.received(), LIMIT, "SIPp gets the reply in a session")
        await self.play("subscribe", remote.bare, user.bare)
        user.send_presence(pshow="dnd", pstatus=f"Seen by {routing} routing")
        await until(lambda: f"<rpid:busy/></rpid:activities><dm:note>Seen by {routing} routing" in self.received(), LIMIT, "SIPp sees DND as busy")
        await until(lambda: "<ep:activity>busy<" in self.received(), LIMIT, "SIPp gets the activity in Microsoft's form")
        user.send_presence_subscription(remote.bare)
        await user.sees(remote, "away", LIMIT)
        await self.play("unknown", remote.bare, f"nobody@{site.cluster.domain}")
        expect("Looping" not in self.received(), "a message was routed back")
        if routing != "interdomain":
            await self.migrate(remote)
        await user.forget(remote)

    async def migrate(self, remote: SimpleNamespace) -> None:
        """The Microsoft user gets an account, and both see each other without a new request."""
        site, password = self.site, "correct horse battery staple"
        site.muster("user", "create", remote.bare, "--stdin", given=password)
        moved = Person(site.cluster, {"jid": remote.bare, "password": password})
        try:
            await site.user.sees(remote, "unavailable", LIMIT)
            await moved.arrive(site.node)
            await site.user.sees(remote, "available", LIMIT)
            await moved.sees(site.user, "dnd", LIMIT)
            await site.user.say(moved, "Welcome", LIMIT)
        finally:
            await moved.leave()
            site.muster("user", "delete", "--yes", remote.bare)


async def main(cluster: Cluster) -> int:
    checks = Checks()
    with tempfile.TemporaryDirectory(prefix="sipfed.") as work:
        site = Site(cluster, Path(work))
        partner, microsoft = Partner(site), Microsoft(site)
        await site.user.arrive(site.node)
        steps = {
            "Kamailio: found by SRV, with mutual TLS": partner.connect,
            "Kamailio: baresip and slixmpp subscribe to each other": partner.subscribe,
            "Kamailio: presence in both directions": lambda: partner.presence(busy=True),
            "Kamailio: messages in both directions": lambda: partner.chat("at first"),
            "Kamailio: 404 bounces as item-not-found": lambda: site.bounces(f"nobody@{DOMAIN}", "item-not-found"),
            "Kamailio: kill -9 of the node with the dialogs": partner.failover,
            "Kamailio: the domain is removed, and added again": partner.remove,
            "Kamailio: an expired certificate stops both directions": partner.expire,
        }
        try:
            for name, step in steps.items():
                if not await checks.attempt(name, step(), 3 * LIMIT):
                    print(partner.proxy.log()[-3000:], partner.phone.log()[-5000:] if partner.phone.process else "", sep="\n")
                    break
            await site.user.forget(PAT)
            await asyncio.to_thread(site.purge_deleted)
            await microsoft.start()
            for routing in ("interdomain", "basic", "advanced"):
                if not await checks.attempt(f"SIPp as a Microsoft server, {routing} routing: sessions, presence, no loop", microsoft.federate(routing), 3 * LIMIT):
                    print(microsoft.log()[-1500:], microsoft.received()[-3000:], sep="\n")
                    break
        finally:
            for process in (partner.phone, partner.proxy, microsoft):
                process.stop()
            for setting in [f"sipfederation.{name}" for name in SETTINGS] + ["federation.dns"]:
                site.muster("settings", "reset", setting)
            await site.user.leave()
    return int(checks.close())


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(asyncio.run(main(Cluster(sys.argv[1], HERE.parent.parent))))

"""One cluster on the latest release's data: slixmpp chats through kill -9 of the leader, then Chromium uses the console and the web chat."""

import asyncio
import os
import signal
import sys
import tempfile
from pathlib import Path

from checks import SLACK, Checks, expect, until
from restored_cluster import DOMAIN, HANG, RestoredCluster
from resume import Stayer
from slixmpp import JID

LIMIT = HANG / SLACK
LOBBY = JID(f"lobby@conference.{DOMAIN}")
BEFORE, DURING = ([f"{when} the kill {i}" for i in range(20)] for when in ("before", "during"))


class Client(Stayer):
    def __init__(self, cluster, user):
        super().__init__(cluster, user)
        for plugin in "xep_0045", "xep_0313":
            self.register_plugin(plugin)
        self.acknowledged = set()
        self.add_event_handler("stanza_acked", lambda stanza: self.acknowledged.add(stanza["body"]) if stanza.name == "message" else None)

    def write(self, to, bodies, kind="chat"):
        for body in bodies:
            self.send_message(mto=JID(to), mbody=body, mtype=kind)

    async def receives(self, sender, bodies):
        """XEP-0198 may repeat a message, but only with the same stanza ID."""
        def received():
            return list(dict.fromkeys(body for source, body in self.inbox if source == sender and body in bodies))

        await until(lambda: len(received()) == len(bodies), LIMIT, f"{self.bare} receives {bodies}")
        expect(received() == bodies, f"out of order: {received()}")
        expect(all(len(self.ids.get(body, ())) == 1 for body in bodies), f"a message lacks a unique stanza ID: {self.ids}")

    async def archived(self, sender):
        results = self.plugin["xep_0313"].iterate(with_jid=JID(sender), rsm={"max": 100})
        messages = [result["mam_result"]["forwarded"]["stanza"] async for result in results]
        return [message["body"] for message in messages if message["from"].bare == sender]


class Smoke:
    def __init__(self, cluster):
        self.cluster = cluster
        self.alice, self.bob, self.carol = (Client(cluster, user) for user in cluster.users)

    async def restore(self):
        """the latest release's backup is restored, and two nodes join"""
        def redundant():
            status = self.cluster.replication()
            return all(sum(bool(node.get("voter")) for node in log["nodes"]) == 3 for log in (status, *status["logs"]))

        detail = self.cluster.restore()
        await until(redundant, LIMIT, "three voters in each log")
        self.leader = self.cluster.replication()["leader"]
        self.others = [node["name"] for node in self.cluster.nodes if node["name"] != self.leader]
        return detail

    async def released_data(self):
        """passwords, roster, archive and room history are those of the release"""
        await self.alice.arrive(self.leader, LIMIT)
        await self.bob.arrive(self.others[0], LIMIT)
        await self.bob.sees(self.alice, "available", LIMIT)
        expect(self.alice.client_roster[self.bob.bare]["name"] == "Robert", "alice's name for bob is lost")
        archived = await self.bob.archived(self.alice.bare)
        expect(archived == ["read 0", "read 1", "read 2"], f"bob's archive: {archived}")
        for client in self.alice, self.bob:
            await client.plugin["xep_0045"].join_muc_wait(LOBBY, client.boundjid.user, maxstanzas=10, timeout=HANG)
            await client.receives(LOBBY.bare, ["first words"])

    async def kill(self):
        """chat and room continue through kill -9 of the leader, in order and without loss"""
        alice, bob = self.alice, self.bob
        alice.write(bob.bare, BEFORE)
        alice.write(self.carol.bare, ["while offline"])
        while "while offline" not in alice.acknowledged:
            alice.plugin["xep_0198"].request_ack()
            await asyncio.sleep(0.1)
        self.cluster.kill(self.leader)
        bob.write(alice.bare, DURING)
        await alice.dropped.wait()
        await alice.move(self.others[1], HANG)
        await bob.receives(alice.bare, BEFORE)
        await alice.receives(bob.bare, DURING)
        alice.write(LOBBY, ["after the kill"], "groupchat")
        await bob.receives(LOBBY.bare, ["after the kill"])
        expect(not alice.bounces + bob.bounces, f"bounces: {alice.bounces + bob.bounces}")
        archived = await alice.archived(bob.bare)
        expect(archived == DURING, f"alice's archive: {archived}")

    async def restart(self):
        """the killed node returns and delivers the offline messages"""
        await asyncio.to_thread(self.cluster.start, self.leader)
        await self.carol.arrive(self.leader, LIMIT)
        await self.carol.receives(self.alice.bare, ["waits 0", "waits 1", "while offline"])

    async def browser(self):
        """Chromium uses the console, and chats with slixmpp"""
        self.bob.add_event_handler("message", lambda m: self.bob.write(m["from"].bare, [f"echo: {m['body']}"]) if m["type"] == "chat" else None)
        node = await asyncio.create_subprocess_exec("node", Path(__file__).with_name("browser.mjs"), env={**os.environ, "CLUSTER": str(self.cluster.path)})
        expect(await node.wait() == 0, "browser.mjs failed")


async def main(cluster):
    smoke, checks = Smoke(cluster), Checks()
    for step in smoke.restore, smoke.released_data, smoke.kill, smoke.restart, smoke.browser:
        if not await checks.attempt(step.__doc__, step(), 2 * LIMIT):
            cluster.print_logs()
            break
    for client in smoke.alice, smoke.bob, smoke.carol:
        await client.leave()
    return checks.close()


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="smoke.") as home:
        restored = RestoredCluster(Path(home))
        try:
            sys.exit(asyncio.run(main(restored)))
        finally:
            restored.close()

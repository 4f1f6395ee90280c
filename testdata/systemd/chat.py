"""Users who write to each other without pause, and resume at the next host when theirs stops."""

import asyncio
import itertools
from pathlib import Path

from hosts import ADDRESSES, DOMAIN, HANG
from resume import Stayer
from slixmpp import JID
from slixmpp.xmlstream import StanzaBase

USERS = [f"user{i}@{DOMAIN}" for i in range(6)]
PASSWORD = "correct-horse-battery"


class Client(Stayer):
    def __init__(self, chat: "Chat", jid: str) -> None:
        super().__init__(chat, {"jid": jid, "password": PASSWORD})
        self.deferred = 0
        self.add_filter("out", self.defer)

    def defer(self, stanza: StanzaBase) -> StanzaBase | None:
        """slixmpp would discard a message that is in its send queue when the connection ends, and never resend it."""
        if stanza.name != "message" or self.is_connected():
            return stanza
        self.deferred += 1
        self.send(stanza)  # waits for the resumption
        return None


class Chat:
    def __init__(self, ca: Path) -> None:
        self.ca = str(ca)
        self.clients = [Client(self, jid) for jid in USERS]
        self.sent: dict[str, list[str]] = {jid: [] for jid in USERS}  # by recipient
        self.tasks: list[asyncio.Task[None]] = []

    def address(self, host: str) -> tuple[str, int]:
        return ADDRESSES[host], 5222

    async def start(self) -> None:
        for client, host in zip(self.clients, itertools.cycle(ADDRESSES)):
            await client.arrive(host)
        self.tasks = [asyncio.create_task(self.write(i)) for i in range(len(USERS))]

    async def write(self, user: int) -> None:
        client, recipient = self.clients[user], USERS[user - 1]
        hosts = itertools.islice(itertools.cycle(ADDRESSES), user + 1, None)
        for number in itertools.count():
            if client.dropped.is_set():
                await client.move(next(hosts), HANG)

            if client.is_connected():
                client.send_message(mto=JID(recipient), mbody=str(number), mtype="chat")
                self.sent[recipient].append(str(number))
            await asyncio.sleep(0.2)

    async def verify(self) -> str:
        """Waits for every message that was sent so far. XEP-0198 may repeat one, but only with the same stanza ID."""
        sent = {jid: set(bodies) for jid, bodies in self.sent.items()}

        def missing() -> list[tuple[str, str]]:
            return [(c.bare, body) for c in self.clients for body in sent[c.bare] - {body for _, body in c.inbox}]

        for _ in range(60):
            if missing():
                await asyncio.sleep(1)

        for task in filter(asyncio.Task.done, self.tasks):
            task.result()
        assert not any(c.bounces for c in self.clients), f"bounced: {[c.bounces for c in self.clients]}"
        assert not missing(), f"lost: {missing()}"
        assert all(len(ids) == 1 for c in self.clients for ids in c.ids.values()), "a message has two stanza IDs"

        resumed, deferred = sum(len(c.resumed) for c in self.clients), sum(c.deferred for c in self.clients)
        return f"so far {sum(map(len, sent.values()))} messages, {deferred} deferred by clients, {resumed} resumptions"

    async def stop(self) -> None:
        for task in self.tasks:
            task.cancel()
        for client in self.clients:
            await client.leave()

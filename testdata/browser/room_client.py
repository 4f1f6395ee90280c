"""A third-party client that knows rooms but no duties: room_client.py JID PASSWORD CA_FILE HOST:PORT...

It prints each stanza as a line, and sends each line of standard input. It accepts invitations, and after a lost
connection logs in at the next address and joins its rooms again.
"""

import asyncio
import itertools
import sys

import slixmpp
from slixmpp.stanza import Message
from slixmpp.xmlstream import StanzaBase


async def main(jid: str, password: str, authority: str, addresses: list[str]) -> None:
    client = slixmpp.ClientXMPP(jid, password)
    client.ssl_context.load_verify_locations(authority)
    client.enable_direct_tls = False
    client.register_plugin("xep_0045")
    rooms: set[str] = set()
    nodes = itertools.cycle(addresses)

    def connect(_: object = None) -> None:
        host, port = next(nodes).rsplit(":", 1)
        client.connect(host, int(port))

    def join(room: str) -> None:
        rooms.add(room)
        presence = client.make_presence(pto=f"{room}/{client.boundjid.user.split('-')[0]}")
        presence.enable("muc_join")
        presence.send()

    def start(_: object) -> None:
        client.send_presence()
        for room in rooms:
            join(room)
        print("online", flush=True)

    def invited(message: Message) -> None:
        join(message["from"].bare)

    def show(stanza: StanzaBase) -> StanzaBase:
        print(str(stanza).replace("\n", " "), flush=True)
        return stanza

    client.add_filter("in", show)
    client.add_event_handler("session_start", start)
    client.add_event_handler("groupchat_invite", invited)
    client.add_event_handler("disconnected", connect)
    connect()
    while line := await asyncio.to_thread(sys.stdin.readline):
        client.send_raw(line)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], sys.argv[2], sys.argv[3], sys.argv[4:]))

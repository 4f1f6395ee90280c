"""Prints "JID GROUP" for each roster entry that slixmpp gets: roster.py HOST:PORT JID CA_FILE, with the password on standard input."""

import asyncio
import sys

import slixmpp


async def main(address: str, jid: str, authority: str, password: str) -> None:
    client = slixmpp.ClientXMPP(jid, password)
    client.ssl_context.load_verify_locations(authority)
    client.enable_direct_tls = False
    started = asyncio.Event()
    client.add_event_handler("session_start", lambda _: started.set())
    host, port = address.rsplit(":", 1)
    client.connect(host, int(port))
    await asyncio.wait_for(started.wait(), 60)

    await client.get_roster()
    for group, contacts in client.client_roster.groups().items():
        for contact in contacts:
            print(contact, group)
    await client.disconnect()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], sys.argv[2], sys.argv[3], sys.stdin.read()))

"""Logs in with slixmpp and the bearer token on standard input: oauthbearer.py HOST:PORT JID CA_FILE.

Prints the bound JID, or the server's error challenge. slixmpp has no OAUTHBEARER, so this registers the mechanism.
"""

import asyncio
import sys

import slixmpp
from slixmpp.util.sasl import Mech, sasl_mech


@sasl_mech(100)
class OAuthBearer(Mech):
    name = "OAUTHBEARER"
    required_credentials = frozenset({"access_token"})

    def process(self, challenge: bytes = b"") -> bytes:
        if challenge:
            print(challenge.decode())
            return b"\x01"
        return b"n,,\x01auth=Bearer " + self.credentials["access_token"] + b"\x01\x01"


async def main(address: str, jid: str, authority: str, token: str) -> None:
    client = slixmpp.ClientXMPP(jid, "", sasl_mech="OAUTHBEARER")
    client.credentials["access_token"] = token
    client.ssl_context.load_verify_locations(authority)
    client.enable_direct_tls = False
    done = asyncio.Event()
    client.add_event_handler("session_bind", lambda bound: print(bound.bare))
    for event in ("session_start", "failed_all_auth"):
        client.add_event_handler(event, lambda _: done.set())
    host, port = address.rsplit(":", 1)
    client.connect(host, int(port))
    await asyncio.wait_for(done.wait(), 60)
    await client.disconnect()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], sys.argv[2], sys.argv[3], sys.stdin.read()))

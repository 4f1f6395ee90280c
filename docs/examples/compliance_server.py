"""A minimal compliance server for Muster: it masks card numbers and rejects one code word.

    COMPONENT_SECRET=... python3 compliance_server.py dlp.example.com 127.0.0.1:5347

Requires slixmpp. docs/operator/compliance-server.md describes the protocol.
"""

import asyncio
import os
import re
import sys
from xml.etree.ElementTree import Element, SubElement

from slixmpp.componentxmpp import ComponentXMPP
from slixmpp.stanza import Iq
from slixmpp.xmlstream.handler import Callback
from slixmpp.xmlstream.matcher import MatchXPath
from slixmpp.xmlstream.stanzabase import StanzaBase

NS = "{urn:muster:policy:0}"
CARD = re.compile(r"\b(?:\d[ -]?){15}\d\b")


def decide(stanza: Element) -> Element:
    """Returns the decision. It depends on the stanza alone, so a repeated event gets the same one."""
    if "project falcon" in " ".join(stanza.itertext()).lower():
        reject = Element(NS + "reject")
        reject.text = "this project may not be discussed in chat"
        return reject
    changed = False
    for element in stanza.iter():
        if element.text and CARD.search(element.text):
            element.text, changed = CARD.sub("[card number]", element.text), True
    if not changed:
        return Element(NS + "allow")
    rewrite = Element(NS + "rewrite")
    SubElement(rewrite, stanza.tag).extend(stanza)
    return rewrite


def on_event(stanza: StanzaBase) -> None:
    """Prints every event, and answers those that wait for a decision."""
    event = stanza.xml.find(NS + "event")
    if event is None or stanza["type"] == "error":
        return
    for inner in event:
        print(event.get("type"), inner.get("from"), inner.get("to", "-"), flush=True)
    if isinstance(stanza, Iq):
        answer = stanza.reply()  # type: ignore[no-untyped-call]
        answer.xml.extend(decide(inner) for inner in event)  # a test event is empty, and so is its answer
        answer.send()


async def serve(domain: str, address: str) -> None:
    """Serves until the connection ends. Run it under a supervisor that restarts it."""
    host, _, port = address.rpartition(":")
    component = ComponentXMPP(domain, os.environ["COMPONENT_SECRET"], host, int(port))  # type: ignore[no-untyped-call]
    for kind in ("iq", "message"):
        component.register_handler(Callback(kind, MatchXPath(f"{{{component.default_ns}}}{kind}/{NS}event"), on_event))
    component.add_event_handler("session_start", lambda _: print("connected", flush=True))
    ended = component.disconnected
    component.connect()
    await ended


if __name__ == "__main__":
    asyncio.run(serve(sys.argv[1], sys.argv[2]))

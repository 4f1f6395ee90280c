"""Jabber's documented login sequence and the Presence Web Service (driven by zeep), before and after one kill -9."""

import argparse
import asyncio
import base64
import json
import queue
import re
import socket
import ssl
import sys
import threading
import time
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlparse
from xml.etree import ElementTree

import requests
import zeep
from checks import Checks, expect
from cluster import Cluster
from directory import Admin
from epas_schema import StrictClient, all_operations
from lxml import etree
from zeep.transports import Transport

ROOT = Path(__file__).resolve().parents[2]
LIMIT = 60  # seconds for any one step
PASSWORD = "jabber-interop-password"
ADA, BEN = "jabber.ada", "jabber.ben"
EPAS = {"": "urn:cisco:epas:soap"}
SETTINGS = {"jabber.enabled": "true", "pws.enabled": "true", "pws.callback_networks": "127.0.0.1"}
SETTINGS |= {"federation.partners": "partner.example *.partner.example", "federation.policy": "partners"}


def eventually(attempt: Callable[[], Any]) -> Any:
    """Repeats an attempt that may fail while a setting replicates or the cluster fails over."""
    deadline = time.monotonic() + LIMIT
    while True:
        try:
            return attempt()
        except (AssertionError, OSError, zeep.exceptions.Error):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)


class Stream:
    """An XMPP stream with STARTTLS, spoken as Jabber does."""

    def __init__(self, cluster: Cluster, address: tuple[str, int], jid: str) -> None:
        self.jid, self.unread = jid, ""
        self.header = f"<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' version='1.0' to='{cluster.domain}' from='{jid}'>"
        self.socket = socket.create_connection(address, LIMIT)
        self.exchange(self.header, "</stream:features>")
        self.exchange("<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls' cookie='0'/>", "<proceed.*?>")
        self.socket = ssl.create_default_context(cafile=cluster.ca).wrap_socket(self.socket, server_hostname=cluster.domain)
        self.features = self.exchange(self.header, "<stream:features>.*</stream:features>")

    def exchange(self, text: str, pattern: str) -> str:
        self.socket.sendall(text.encode())
        while not (found := re.search(pattern, self.unread, re.DOTALL)):
            data = self.socket.recv(65536)
            expect(data, f"the stream ended before {pattern}: {self.unread}")
            self.unread += data.decode()
        self.unread = self.unread[found.end() :]
        return found.group()

    def authenticate(self, password: str) -> str:
        token = base64.b64encode(f"userid={self.jid}\0token={password}".encode()).decode()
        return self.exchange(f"<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='CISCO-VTG-TOKEN'>{token}</auth>", "<success.*?>|<failure.*</failure>")

    def bind(self) -> None:
        self.exchange(self.header, "</stream:features>")
        self.exchange("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>jabber</resource></bind></iq>", "</jid>")
        self.exchange("<presence/>", "<presence")


class Jabber:
    """One user's client."""

    stream: Stream
    used: str  # the last one-time password

    def __init__(self, cluster: Cluster, http: requests.Session, name: str, token: str = "") -> None:
        self.cluster, self.http, self.jid, self.key = cluster, http, f"{name}@{cluster.domain}", ""
        self.https = cluster.nodes[0]["addresses"]["https"]
        kind = "USERNAME_OAUTHTOKEN" if token else "USERNAME_PASSWORD"
        login = f"<login client-type='CUPC' client-version='14.2.0' force='true' auth-type='{kind}'><username>{name}</username><password>{token or PASSWORD}</password></login>"
        success = self.call("login", login).find("login-resp/success", EPAS)
        expect(success is not None and success[0].tag.endswith("}session-key"), "the login has no session key")
        self.key = success[0].text
        config, nodes = self.configuration(), {node["addresses"]["client"]: node for node in cluster.nodes}
        self.home, self.backup = (nodes[config[f"Presence.{rank}.Address"] + ":" + config[f"Presence.{rank}.Port"]] for rank in ("Primary", "Backup"))

    def call(self, action: str, body: str) -> Any:
        envelope = (
            "<s:Envelope xmlns:s='http://www.w3.org/2003/05/soap-envelope' xmlns='urn:cisco:epas:soap'>"
            f"<s:Header><session-key>{self.key}</session-key></s:Header><s:Body>{body}</s:Body></s:Envelope>"
        )
        headers = {"Content-Type": "application/soap+xml", "SOAPAction": f"urn:cisco:epas:soap/EpasSoapServiceInterface/{action}"}
        answer = self.http.post(f"https://{self.https}/EPASSoap/service/v80", envelope, headers=headers, timeout=LIMIT)
        expect(answer.status_code == 200 and "Fault" not in answer.text and "<failure>" not in answer.text, answer.text)
        return ElementTree.fromstring(answer.content)[0]

    def configuration(self) -> dict[str, str]:
        body = "<get-all-config><system-config/><user-config/><federated-domains auth-policy='all'/><non-presence-aware-contacts/><contact-info/></get-all-config>"
        return {p.get("name"): p.text for p in self.call("get_all_config", body).findall("get-all-config-resp/get-system-config-resp/property", EPAS)}

    def open(self, server: Any) -> Stream:
        host, port = server["addresses"]["client"].split(":")
        return Stream(self.cluster, (host, int(port)), self.jid)

    def connect(self, server: Any) -> None:
        self.https = server["addresses"]["https"]
        password = self.call("get_onetime_password", "<get-onetime-password/>").findtext("get-onetime-password-resp/success/password", "", EPAS)
        self.stream = self.open(server)
        answer = self.stream.authenticate(password)
        expect("<success" in answer, answer)
        self.stream.bind()
        self.used = password

    def chat(self, other: "Jabber", text: str) -> None:
        self.stream.exchange(f"<message type='chat' to='{other.jid}'><body>{text}</body></message>", "")
        other.stream.exchange("", text)


class Scenario:
    """Ada's home node is killed. Ben is connected to her backup node."""

    ada: Jabber
    ben: Jabber
    key: str  # of the application's session for Ada
    subscription: int

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.admin = cluster, Admin(cluster)
        self.http = requests.Session()
        self.http.trust_env, self.http.verify = False, str(cluster.ca)
        self.callbacks: queue.Queue[dict[str, list[str]]] = queue.Queue()
        self.killed = ""
        callbacks = self.callbacks

        class Endpoint(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                callbacks.put(parse_qs(urlparse(self.path).query))
                self.send_response(200)
                self.end_headers()

            def log_message(self, *_: Any) -> None:
                pass

        self.endpoint = ThreadingHTTPServer(("127.0.0.1", 0), Endpoint)
        threading.Thread(target=self.endpoint.serve_forever, daemon=True).start()

    def prepare(self) -> None:
        for name, value in SETTINGS.items():
            self.admin("settings", "set", name, value)
        for name, node in ((ADA, 1), (BEN, 0)):
            self.admin("user", "create", f"{name}@{self.cluster.domain}", "--stdin", text=PASSWORD + "\n")
            self.admin("assign", "user", f"{name}@{self.cluster.domain}", "--node", self.cluster.nodes[node]["name"])
        self.admin("profile", "create", "Interop", "--cti", "cucm1.example.test,cucm2.example.test", "--voicemail", "unity.example.test", "--voicemail-pilot", "5000")
        self.admin("profile", "assign", "Interop", ADA)

    def jabber_logs_in(self) -> str:
        self.ada, self.ben = eventually(lambda: Jabber(self.cluster, self.http, ADA)), Jabber(self.cluster, self.http, BEN)
        config = self.ada.configuration()
        wanted = {"Presence.Domain": self.cluster.domain, "CallControl.Primary.Address": "cucm1.example.test", "CallControl.Backup1.Port": "2748", "VoiceMail.Primary.Address": "unity.example.test", "VoiceMail.PilotNumber": "5000"}
        expect(wanted.items() <= config.items(), config)
        eventually(lambda: self.ada.connect(self.ada.home))
        eventually(lambda: self.ben.connect(self.ada.backup))
        hints = re.findall(r"domain-based-name:0'>(.*?)<", self.ada.stream.features)
        expect(hints == [config["Presence.Primary.Address"], config["Presence.Backup.Address"]], hints)
        self.ada.call("add_contact", f"<add-contact><group name='Contacts'><persona-id domain='{self.cluster.domain}'>{BEN}</persona-id></group></add-contact>")
        self.ben.stream.exchange(f"<presence type='subscribed' to='{self.ada.jid}'/>", "")
        self.ada.stream.exchange("", f"<presence[^>]*{BEN}@[^>]*/jabber")
        self.ada.chat(self.ben, "before the failure")
        return f"home {self.ada.home['name']}, backup {self.ada.backup['name']}"

    def follows_schema(self) -> str:
        return all_operations(StrictClient(self.http, self.ben.https), self.ben.jid, PASSWORD, ADA)

    def service(self, server: Any, port: str) -> Any:
        address = server["addresses"]["pws-tls"]
        return zeep.Client(f"https://{address}/presence-service/soap?wsdl", transport=Transport(session=self.http, operation_timeout=LIMIT)).bind("PresenceSoapService", port)

    def notified(self, service: Any, wanted: str) -> None:
        """Reads the subscription after each callback, until Ben has that presence."""
        while True:
            expect(self.callbacks.get(timeout=LIMIT) == {"id": [str(self.subscription)], "eventType": ["PRESENCE_NOTIFICATION"]}, "unexpected callback")
            contacts = eventually(lambda: service.getSubscribedPresence(self.subscription, "BASIC_PRESENCE", _soapheaders={"session-key": self.key}))
            if [(c.contactURI, c.basicPresence) for c in contacts] == [(self.ben.jid, wanted)]:
                return

    def application_subscribes(self) -> None:
        password = json.loads(self.admin("application", "create", "interop", "--json"))["password"]
        service = self.service(self.ada.home, "soap11")
        application = {"session-key": eventually(lambda: service.login("interop", password)).sessionKey}
        self.key = service.login(ADA, _soapheaders=application).sessionKey
        ada, contacts = {"session-key": self.key}, {"contact": [{"contactURI": self.ben.jid}]}
        endpoint = service.registerEndPoint(3600, 0, f"http://127.0.0.1:{self.endpoint.server_port}/", _soapheaders=application)
        self.subscription = service.subscribe(contacts, "PRESENCE_NOTIFICATION", 3600, endpoint, 0, _soapheaders=ada)
        self.notified(service, "AVAILABLE")
        ben = {"session-key": service.login(BEN, _soapheaders=application).sessionKey}
        service.setPresence(basicPresence="DND", override=True, expiration=3600, _soapheaders=ben)
        self.notified(service, "DND")
        self.ada.stream.exchange("", "<show>dnd</show>")
        rich = service.getPolledPresence(contacts, "RICH_PRESENCE", _soapheaders=ada)[0].richPresence._value_1
        expect(b"dnd" in etree.tostring(rich), etree.tostring(rich))
        service.logout(_soapheaders=ben)
        self.notified(service, "AVAILABLE")
        try:
            service.setPresence(basicPresence="DND", override=False, expiration=3600, _soapheaders=ada)
        except zeep.exceptions.Fault as fault:
            expect(fault.detail.findtext(".//{*}code") == "122", fault.message)
        else:
            raise AssertionError("DND was accepted without override")

    def jabber_continues(self) -> None:
        eventually(lambda: self.ada.connect(self.ada.home))
        expect("not-authorized" in self.ada.open(self.ada.backup).authenticate(self.ada.used), "a one-time password worked twice")
        used, self.killed = self.ada.used, self.ada.home["name"]
        self.cluster.kill(self.killed)
        eventually(lambda: self.ada.connect(self.ada.backup))  # with the session key from before
        expect("not-authorized" in self.ada.open(self.ada.backup).authenticate(used), "the backup node accepted a used one-time password")
        self.ada.chat(self.ben, "after the failure")
        self.ben.chat(self.ada, "welcome back")

    def subscription_continues(self) -> None:
        service = self.service(self.ada.backup, "soap12")
        self.ben.stream.exchange("<presence><show>away</show></presence>", "")
        self.notified(service, "AWAY")
        service.unsubscribe(subscriptionID=self.subscription, unsubscribeAll=True, _soapheaders={"session-key": self.key})

    def close(self) -> None:
        self.endpoint.shutdown()
        if self.killed:
            self.cluster.start(self.killed)
        for name in (ADA, BEN):
            self.admin("user", "delete", f"{name}@{self.cluster.domain}", "--yes")
        self.admin("profile", "delete", "Interop")
        if "interop" in self.admin("application", "list"):
            self.admin("application", "delete", "interop")
        for name in SETTINGS:
            self.admin("settings", "reset", name)


async def main(arguments: argparse.Namespace) -> int:
    checks, s = Checks(), Scenario(Cluster(arguments.cluster, ROOT))
    s.prepare()
    try:
        for name, step in (
            ("Jabber's sequence gives CTI and voicemail entries, a contact and a chat", s.jabber_logs_in),
            ("zeep subscribes over SOAP 1.1, sets presence and is called back", s.application_subscribes),
            ("Jabber continues on the backup node after kill -9", s.jabber_continues),
            ("the subscription continues there over SOAP 1.2", s.subscription_continues),
            ("every EPAS request and response follows the schema", s.follows_schema),
        ):
            if not await checks.attempt(name, asyncio.to_thread(step), LIMIT):
                break
    finally:
        s.close()
    return checks.close()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cluster", help="run/cluster.json")
    sys.exit(asyncio.run(main(parser.parse_args())))

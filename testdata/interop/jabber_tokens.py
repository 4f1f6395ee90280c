"""Jabber's login with the access tokens of a simulated CUCM, before and after one kill -9."""

import argparse
import asyncio
import base64
import json
import re
import sys

import requests
from callmanager import CallManager
from checks import Checks, expect
from cluster import Cluster
from directory import Admin
from webservices import LIMIT, ROOT, Jabber, Stream, eventually

CUCM = "oauth"
ADA, BEN = CUCM + "user00001", CUCM + "user00002"
SETTINGS = ("jabber.enabled", "jabber.cucm_tokens")


def bearer(stream: Stream, token: str) -> str:
    message = base64.b64encode(f"n,,\1auth=Bearer {token}\1\1".encode()).decode()
    return stream.exchange(f"<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='OAUTHBEARER'>{message}</auth>", "<(success|challenge|failure)")


class Scenario:
    """Ada's home node is killed. Ben is connected to her backup node."""

    ada: Jabber
    ben: Jabber
    token: str  # Ada's
    resumption: str  # the ID of her session

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.admin, self.cucm = cluster, Admin(cluster), CallManager(cluster, CUCM)
        self.http = requests.Session()
        self.http.trust_env, self.http.verify = False, str(cluster.ca)
        self.killed = ""

    def simulate(self, order: str) -> str:
        answer = self.cucm.session("").post(f"https://{self.cucm.address}/simulation/{order}", timeout=LIMIT)
        answer.raise_for_status()
        return str(answer.text).strip()

    def prepare(self) -> None:
        certificate = "--certificate=" + self.cucm.certificate.read_text()
        self.admin("cucm", "connect", CUCM, "--servers", self.cucm.address, "--user", self.cucm.user, certificate)
        self.admin("cucm", "password", "--callmanager", CUCM, text=self.cucm.password + "\n")
        for name in SETTINGS:
            self.admin("settings", "set", name, "true")
        self.admin("settings", "set", "ha.fallback_delay", "1s")  # an earlier script may have killed Ada's node

        eventually(lambda: self.admin("assign", "user", f"{ADA}@{self.cluster.domain}", "--node", self.cluster.nodes[1]["name"]))
        eventually(lambda: self.admin("assign", "user", f"{BEN}@{self.cluster.domain}", "--node", self.cluster.nodes[0]["name"]))

    def ada_at_home(self) -> Jabber:
        ada = Jabber(self.cluster, self.http, ADA, self.token)
        expect(ada.home["name"] == self.cluster.nodes[1]["name"], "Ada has not fallen back to her node")
        return ada

    def logs_in(self) -> None:
        self.token = self.simulate(f"token/{ADA}")
        self.ada = eventually(self.ada_at_home)
        self.ben = Jabber(self.cluster, self.http, BEN, self.simulate(f"token/{BEN}"))
        eventually(lambda: self.ben.connect(self.ada.backup))

        stream = self.ada.stream = self.ada.open(self.ada.home)
        expect(bearer(stream, self.token) == "<success", "OAUTHBEARER failed")
        stream.bind()
        self.resumption = re.findall(" id='(.*?)'", stream.exchange("<enable xmlns='urn:xmpp:sm:3' resume='true'/>", "<enabled.*?>"))[0]
        self.ada.chat(self.ben, "before the failure")

        trace = json.loads(self.admin("jabber", "user", self.ada.jid, "--json"))
        expect(trace["last_login_step"] == "XMPP session" and len({step["node"] for step in trace["login_steps"]}) == 2, trace)

    def refused(self, order: str) -> None:
        token = self.simulate(order)
        expect(bearer(self.ada.open(self.ada.backup), token) == "<challenge", f"OAUTHBEARER did not refuse {order}")
        try:
            Jabber(self.cluster, self.http, ADA, token)
        except AssertionError as refusal:
            expect("the access token is not valid" in str(refusal), str(refusal))
        else:
            raise AssertionError(f"the SOAP login accepted {order}")

    def admits_nobody(self) -> None:
        self.refused(f"token/{BEN}")
        self.refused(f"token/{ADA}?lifetime=0s")
        self.simulate("uds-open/on")
        self.refused(f"token/{BEN}")
        self.refused(f"token/{ADA}")
        self.simulate("uds-open/off")

    def resume(self) -> None:
        stream = self.ada.stream = self.ada.open(self.ada.backup)
        expect(bearer(stream, self.token) == "<success", "the backup node does not know the token")
        stream.exchange(stream.header, "</stream:features>")
        answer = stream.exchange(f"<resume xmlns='urn:xmpp:sm:3' h='0' previd='{self.resumption}'/>", "<(resumed|failed).*?>")
        expect("<resumed" in answer, answer)

    def continues(self) -> None:
        self.simulate("uds-busy/on")
        self.killed = self.ada.home["name"]
        self.cluster.kill(self.killed)
        eventually(self.resume)
        self.ada.chat(self.ben, "after the failure")
        self.ben.chat(self.ada, "welcome back")

    def close(self) -> None:
        self.cucm.stop()
        if self.killed:
            self.cluster.start(self.killed)
        self.admin("cucm", "disconnect", CUCM)
        for name in (*SETTINGS, "ha.fallback_delay"):
            self.admin("settings", "reset", name)


async def main(arguments: argparse.Namespace) -> int:
    checks, s = Checks(), Scenario(Cluster(arguments.cluster, ROOT))
    try:
        s.prepare()
        for name, step in (
            ("Jabber logs in with a token over SOAP and OAUTHBEARER, and chats", s.logs_in),
            ("another user's token, an expired token and a permissive UDS admit nobody", s.admits_nobody),
            ("the session resumes after kill -9 while UDS is overloaded", s.continues),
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

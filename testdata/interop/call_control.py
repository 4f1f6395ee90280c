"""Remote call control with real phones: a CSTA client controls baresip phones behind Kamailio, which acts as the PBX.

    call_control.py run/cluster.json
"""

import argparse
import asyncio
import contextlib
import hashlib
import json
import math
import re
import secrets
import struct
import subprocess
import sys
import tempfile
import wave
from collections.abc import Callable
from pathlib import Path
from typing import Any

from checks import Checks, expect, until
from cluster import Cluster
from sip_ports import free_port

NAMESPACE = "http://www.ecma-international.org/standards/ecma-323/csta/ed3"
LINE, CALLED, THIRD = "7101", "7102", "7103"
PREFIX = "99"  # rings a phone directly; without it, calls to LINE go through Muster
HOST = "127.0.0.2"  # baresip refuses 127.0.0.1
LIMIT = 40  # seconds, multiplied by checks.SLACK

KAMAILIO = """#!KAMAILIO
children=1
disable_tcp=yes
auto_aliases=no
dns=no
rev_dns=no
use_dns_cache=off
log_stderror=yes
listen=udp:{pbx}
loadmodule "tm.so"
loadmodule "sl.so"
loadmodule "rr.so"
loadmodule "pv.so"
loadmodule "siputils.so"
loadmodule "textops.so"
request_route {{
    if (has_totag()) {{ if (loose_route() || t_check_trans()) t_relay(); exit; }}
    if (is_method("CANCEL")) {{ if (t_check_trans()) t_relay(); exit; }}
    if (is_method("OPTIONS")) {{ sl_send_reply("200", "OK"); exit; }}
    if (!is_method("INVITE")) {{ sl_send_reply("489", "Bad Event"); exit; }}
    remove_hf("Route");
    record_route();
{routes}
    sl_send_reply("404", "Not Found");
}}
"""
BARESIP = """sip_listen {host}:{sip}
net_interface {host}
module_path {modules}
audio_source aufile,{home}/../tone.wav
audio_player aubridge,speaker
audio_alert aubridge,bell
module g711.so
module aufile.so
module aubridge.so
module account.so
module ctrl_tcp.so
module menu.so
ctrl_tcp_listen 127.0.0.1:{control}
"""


def header(message: str, name: str) -> str:
    found = re.search(rf"^{name}: *(.*?)\r$", message, re.MULTILINE | re.IGNORECASE)
    return found[1] if found else ""


def connection(name: str, call: str) -> str:
    return f"<{name}><callID>{call}</callID><deviceID>tel:{LINE}</deviceID></{name}>"


def call_id(xml: str) -> str:
    return re.findall(r"<callID>(.*?)<", xml)[0]


class Client(asyncio.DatagramProtocol):
    """A uaCSTA client over UDP with digest authentication."""

    def __init__(self, jid: str, password: str) -> None:
        self.jid, self.password = jid, password
        self.to, self.call, self.seq, self.nonce = f"<sip:{jid}>", secrets.token_hex(8), 0, ""
        self.responses: dict[str, str] = {}
        self.events: list[str] = []
        self.seen: set[str] = set()

    def connection_made(self, transport: Any) -> None:
        self.transport = transport
        self.address = "{}:{}".format(*transport.get_extra_info("sockname"))

    def datagram_received(self, data: bytes, _: Any) -> None:
        message = data.decode()
        cseq = header(message, "CSeq")
        if not message.startswith("SIP/2.0"):
            copied = "".join(f"{name}: {header(message, name)}\r\n" for name in ("Via", "From", "To", "Call-ID", "CSeq"))
            self.transport.sendto(f"SIP/2.0 200 OK\r\n{copied}Content-Length: 0\r\n\r\n".encode())
            if cseq not in self.seen:
                self.seen.add(cseq)
                self.events.append(message.partition("?>")[2])
        elif not message.startswith("SIP/2.0 1"):
            self.responses[cseq] = message

    def send(self, method: str, branch: str, to: str, body: str = "") -> None:
        def md5(text: str) -> str:
            return hashlib.md5(text.encode()).hexdigest()

        (name, _, realm), uri, cnonce = self.jid.partition("@"), f"sip:{self.jid}", secrets.token_hex(4)
        lines = [f"{method} {uri} SIP/2.0", f"Via: SIP/2.0/UDP {self.address};branch=z9hG4bK{branch};rport", f"From: <{uri}>;tag=csta", f"To: {to}",
                 f"Call-ID: {self.call}", f"CSeq: {self.seq} {method}", f"Contact: <sip:{name}@{self.address}>", "Max-Forwards: 70", "Supported: timer",
                 "Content-Type: application/csta+xml", "Content-Disposition: signal;handling=required", f"Content-Length: {len(body)}"]
        if self.nonce:
            response = md5(f"{md5(f'{name}:{realm}:{self.password}')}:{self.nonce}:00000001:{cnonce}:auth:{md5(f'{method}:{uri}')}")
            lines.append(f'Authorization: Digest username="{name}", realm="{realm}", nonce="{self.nonce}", uri="{uri}", response="{response}", qop=auth, nc=00000001, cnonce="{cnonce}"')
        self.transport.sendto(("\r\n".join(lines) + "\r\n\r\n" + body).encode())

    async def request(self, service: str, content: str = "", method: str = "INFO") -> str:
        for _ in range(3):
            self.seq += 1
            branch, cseq = secrets.token_hex(8), f"{self.seq} {method}"
            self.send(method, branch, self.to, f'<{service} xmlns="{NAMESPACE}">{content}</{service}>')
            await until(lambda cseq=cseq: cseq in self.responses, LIMIT, f"a response to {service}")
            response = self.responses[cseq]
            accepted = response.startswith("SIP/2.0 200")
            if method == "INVITE":
                self.send("ACK", secrets.token_hex(8) if accepted else branch, header(response, "To"))
            if not response.startswith("SIP/2.0 401"):
                break
            self.nonce = re.findall(r'nonce="(.*?)"', response)[0]
        expect(accepted and f"<{service}Response" in response, f"{service}: {response}")
        self.to = header(response, "To")
        return response

    async def receives(self, *names: str) -> str:
        """Requires these events next, in this order, and returns the last."""
        event = ""
        for name in names:
            await until(lambda: self.events, LIMIT, name)
            event = self.events.pop(0)
            expect(event.startswith(f"<{name}Event"), f"expected {name}, received {event}")
        return event


class Phone:
    """A baresip process and its control connection."""

    def __init__(self, number: str, work: Path, pbx: str) -> None:
        self.number, self.home = number, work / number
        self.sip, self.control = free_port(HOST), free_port("127.0.0.1")
        self.events: list[dict[str, Any]] = []
        self.home.mkdir()
        modules = next(Path("/usr/lib").glob("baresip/modules"))
        (self.home / "config").write_text(BARESIP.format(host=HOST, sip=self.sip, control=self.control, modules=modules, home=self.home))
        (self.home / "accounts").write_text(f'<sip:{number}@{HOST}>;regint=0;outbound="sip:{pbx}"\n')

    async def connect(self) -> None:
        await until(lambda: "baresip is ready" in (self.home / "log").read_text(errors="replace"), LIMIT, f"phone {self.number} starts")
        reader, self.writer = await asyncio.open_connection("127.0.0.1", self.control)
        self.reading = asyncio.create_task(self.read(reader))

    async def read(self, reader: asyncio.StreamReader) -> None:
        with contextlib.suppress(asyncio.IncompleteReadError, ConnectionError):
            while True:
                length = int((await reader.readuntil(b":"))[:-1])
                self.events.append(json.loads((await reader.readexactly(length + 1))[:-1], strict=False))

    def press(self, command: str, params: str = "") -> None:
        order = json.dumps({"command": command, "params": params}).encode()
        self.writer.write(b"%d:%s," % (len(order), order))

    async def reports(self, kind: str) -> None:
        await until(lambda: any(e.get("type") == kind for e in self.events), LIMIT, f"phone {self.number} reports {kind}")
        self.events.remove(next(e for e in self.events if e.get("type") == kind))

    async def answer(self) -> None:
        await self.reports("CALL_INCOMING")
        self.press("accept")


class Office:
    def __init__(self, client: Client, phones: list[Phone], pbx: str) -> None:
        self.client, self.pbx = client, pbx
        self.desk, self.called, self.third = phones
        self.call = ""

    async def monitor(self) -> None:
        await self.client.request("RequestSystemStatus", method="INVITE")
        expect("<makeCall>true" in await self.client.request("GetCSTAFeatures"), "MakeCall is advertised")
        await self.client.request("MonitorStart", f"<monitorObject><deviceObject>tel:{LINE}</deviceObject></monitorObject>")

    async def connect(self, phone: Phone) -> None:
        """Answers both ends of a call that is being placed."""
        await self.desk.answer()
        await self.client.receives("ServiceInitiated", "Originated", "Delivered")
        await phone.answer()
        await self.client.receives("Established")
        await phone.reports("CALL_ESTABLISHED")
        await phone.reports("CALL_RTPESTAB")

    async def make_call(self) -> None:
        for phone in self.desk, self.called, self.third:
            phone.events.clear()
        self.call = call_id(await self.client.request("MakeCall", f"<callingDevice>tel:{LINE}</callingDevice><calledDirectoryNumber>tel:{CALLED}</calledDirectoryNumber>"))
        await self.connect(self.called)
        await self.desk.reports("CALL_RTPESTAB")

    async def hold(self) -> None:
        await self.client.request("HoldCall", connection("callToBeHeld", self.call))
        await self.client.receives("Held")
        await self.client.request("RetrieveCall", connection("callToBeRetrieved", self.call))
        await self.client.receives("Retrieved")

    async def hold_on_phone(self) -> None:
        self.desk.press("hold")
        await self.client.receives("Held")
        self.desk.press("resume")
        await self.client.receives("Retrieved")

    async def clear(self) -> None:
        await self.client.request("ClearConnection", connection("connectionToBeCleared", self.call))
        await self.client.receives("ConnectionCleared")
        await self.desk.reports("CALL_CLOSED")
        await self.called.reports("CALL_CLOSED")

    async def transfer(self) -> None:
        await self.make_call()
        await self.client.request("SingleStepTransferCall", connection("activeCall", self.call) + f"<transferredTo>tel:{THIRD}</transferredTo>")
        await self.third.answer()
        await self.client.receives("Transfered")
        await self.desk.reports("CALL_CLOSED")
        await self.third.reports("CALL_RTPESTAB")
        await self.called.reports("CALL_CLOSED")
        self.third.press("hangup")
        await self.called.reports("CALL_CLOSED")

    async def consult(self) -> None:
        await self.make_call()
        active = call_id(await self.client.request("ConsultationCall", connection("existingCall", self.call) + f"<consultedDevice>tel:{THIRD}</consultedDevice>"))
        await self.client.receives("Held")
        await self.connect(self.third)
        await self.client.request("TransferCall", connection("heldCall", self.call) + connection("activeCall", active))
        await self.client.receives("Transfered", "Transfered")
        await self.desk.reports("CALL_CLOSED")
        await self.desk.reports("CALL_CLOSED")
        self.third.press("hangup")
        await self.called.reports("CALL_CLOSED")

    async def incoming(self) -> None:
        for phone in self.desk, self.called:
            phone.events.clear()
        self.called.press("dial", f"sip:{LINE}@{self.pbx}")
        self.call = call_id(await self.client.receives("Delivered"))
        await self.desk.answer()
        await self.client.receives("Established")
        await self.desk.reports("CALL_RTPESTAB")
        await self.called.reports("CALL_RTPESTAB")
        await self.clear()


def write_tone(path: Path) -> None:
    second = b"".join(struct.pack("<h", int(8000 * math.sin(2 * math.pi * 440 * i / 8000))) for i in range(8000))
    with wave.open(str(path), "wb") as out:
        out.setparams((1, 2, 8000, 0, "NONE", ""))
        out.writeframes(second * 300)  # baresip ends a call at the end of the file


def start(stack: contextlib.ExitStack, log: Path, *command: str | Path) -> None:
    process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=stack.enter_context(log.open("wb")), stderr=subprocess.STDOUT))
    stack.callback(process.terminate)


async def main(cluster: Cluster) -> int:
    checks, jid = Checks(), f"desk-{secrets.token_hex(3)}@{cluster.domain}"

    def muster(*args: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run([cluster.bin / "muster", "--data", cluster.nodes[0]["data"], *args], input=stdin, capture_output=True, text=True, check=False, cwd=cluster.root)

    def must(*args: str, stdin: str = "") -> str:
        done = muster(*args, stdin=stdin)
        expect(done.returncode == 0, f"muster {' '.join(args)}: {done.stderr}")
        return done.stdout

    with contextlib.ExitStack() as stack:
        work = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="call-control.")))
        write_tone(work / "tone.wav")
        pbx = f"{HOST}:{free_port(HOST)}"
        phones = [Phone(number, work, pbx) for number in (LINE, CALLED, THIRD)]
        targets = {p.number: f"sip:{p.number}@{HOST}:{p.sip}" for p in phones}
        targets |= {PREFIX + LINE: targets[LINE], LINE: f"sip:{LINE}@{cluster.nodes[-1]['addresses']['sip']}"}  # not the client's node
        routes = "\n".join(f'    if ($rU == "{number}") {{ $ru = "{uri}"; t_relay(); exit; }}' for number, uri in targets.items())
        (work / "kamailio.cfg").write_text(KAMAILIO.format(pbx=pbx, routes=routes))
        start(stack, work / "kamailio.log", "/usr/sbin/kamailio", "-DD", "-E", "-f", work / "kamailio.cfg", "-Y", work, "-w", work)
        for p in phones:
            start(stack, p.home / "log", "baresip", "-s", "-f", p.home)

        must("user", "create", jid, "--stdin", stdin=secrets.token_hex(12) + "\n")
        stack.callback(muster, "user", "delete", jid, "--yes")
        must("phone", "line", jid, LINE)
        trunks = must("settings", "get", "sip.trunks").strip()
        stack.callback(muster, "settings", "set", "sip.trunks", trunks)
        must("settings", "set", "sip.trunks", HOST)
        for name, value in {"trunks": pbx + "/udp", "allowed_numbers": "710X", "line_prefix": PREFIX, "dialog_events": "false", "inbound": "true", "enabled": "true"}.items():
            stack.callback(muster, "settings", "reset", "callcontrol." + name)
            must("settings", "set", "callcontrol." + name, value)
        await until(lambda: muster("callcontrol", "test").returncode == 0, LIMIT, "muster test callcontrol reaches Kamailio")
        for p in phones:
            await p.connect()
            stack.callback(p.writer.close)

        client = Client(jid, re.findall(r"password\s+(\S+)", must("phone", "password", jid))[0])
        host, _, port = cluster.nodes[0]["addresses"]["sip"].rpartition(":")
        transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(lambda: client, remote_addr=(host, int(port)))
        stack.callback(transport.close)
        office = Office(client, phones, pbx)
        steps: list[tuple[str, Callable[[], Any]]] = [
            ("CSTA: a client logs in and monitors its line", office.monitor),
            ("baresip: MakeCall rings two phones and connects their audio", office.make_call),
            ("baresip: HoldCall and RetrieveCall", office.hold),
            ("baresip: hold and resume on the phone are reported", office.hold_on_phone),
            ("baresip: ClearConnection ends the call on both phones", office.clear),
            ("baresip: SingleStepTransferCall by REFER", office.transfer),
            ("baresip: ConsultationCall and TransferCall", office.consult),
            ("baresip: an incoming call at another node is reported and cleared", office.incoming),
        ]
        for name, step in steps:
            if not await checks.attempt(name, step(), 2 * LIMIT):
                for log in [work / "kamailio.log", *(p.home / "log" for p in phones)]:
                    print(f"--- {log.relative_to(work)}\n{log.read_text(errors='replace')[-3000:]}")
                break
    return checks.close()


if __name__ == "__main__":
    arguments = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    arguments.add_argument("cluster", help="the cluster's description")
    sys.exit(asyncio.run(main(Cluster(arguments.parse_args().cluster, Path(__file__).parent.parent.parent))))

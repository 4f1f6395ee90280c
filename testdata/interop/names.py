"""A DNS server for tests: it knows where the XMPP servers of a few domains are, and that there are no others."""

import socket
import struct
import threading

A, SRV = 1, 33
NO_SUCH_NAME = 3


def encode(name: str) -> bytes:
    return b"".join(bytes([len(part)]) + part.encode() for part in name.rstrip(".").split(".")) + b"\0"


class Names(threading.Thread):
    """servers maps a domain to the ports on 127.0.0.1 at which its XMPP servers listen; host names the machine."""

    def __init__(self, servers: dict[str, list[int]], host: str = "host.{domain}", service: str = "_xmpp-server._tcp.") -> None:
        super().__init__(daemon=True)
        self.servers, self.host, self.service = servers, host, service
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", 0))
        self.port: int = self.socket.getsockname()[1]

    def run(self) -> None:
        while True:
            question, client = self.socket.recvfrom(4096)
            self.socket.sendto(self.answer(question), client)

    def answer(self, message: bytes) -> bytes:
        end, labels = 12, []
        while message[end]:
            labels.append(message[end + 1 : end + 1 + message[end]].decode().lower())
            end += 1 + message[end]
        kind = struct.unpack("!H", message[end + 1 : end + 3])[0]
        name, records = ".".join(labels), []
        if kind == SRV and name.startswith(self.service):
            domain = name.removeprefix(self.service)
            records = [struct.pack("!HHH", 10, 10, port) + encode(self.host.format(domain=domain)) for port in self.servers.get(domain, [])]
        known = any(name == d or name == f"host.{d}" or name.endswith(f"._tcp.{d}") for d in self.servers)
        if kind == A and known and not name.startswith("_"):
            records = [socket.inet_aton("127.0.0.1")]
        head = message[:2] + struct.pack("!HHHHH", 0x8580 | (0 if known else NO_SUCH_NAME), 1, len(records), 0, 0)
        body = b"".join(b"\xc0\x0c" + struct.pack("!HHIH", kind, 1, 5, len(r)) + r for r in records)
        return head + message[12 : end + 5] + body

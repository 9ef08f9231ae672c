"""A virtual switch in private namespaces, with directed links between its hosts that can be cut.

A host is a network namespace. Its neighbour table has a permanent entry for every other host. To cut a link, the entry
gets a wrong hardware address. Packets then vanish silently and at once, in that direction only.
"""

import os
import socket
import struct
import subprocess
import threading
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from ipaddress import IPv4Address

from fencepost.harness.runtime.installed import installed_program

_NETWORK = int(IPv4Address("10.0.0.0"))
#: The host from which Fencepost observes the others. Its links are never cut.
OBSERVER = 0xFFFFFE
_UNUSED_HARDWARE_ADDRESS = bytes.fromhex("0200000000ff")
# A neighbour table is changed by a message to the kernel; see rtnetlink(7).
_REPLACE_NEIGHBOUR = 28  # RTM_NEWNEIGH
_ASK_FOR_ANSWER_AND_REPLACE = 0x1 | 0x4 | 0x100 | 0x400  # NLM_F_REQUEST, NLM_F_ACK, NLM_F_REPLACE, NLM_F_CREATE
_PERMANENT = 0x80  # NUD_PERMANENT
_IP_ADDRESS, _HARDWARE_ADDRESS = 1, 2  # NDA_DST, NDA_LLADDR
_ERROR = 2  # NLMSG_ERROR, which with the code 0 is the acknowledgement


def why_not() -> str | None:
    """Return why no network can be created here, or None."""
    return None if _program() else "the program ip was not found; install iproute2"


def _program() -> str | None:
    """Return the path of iproute2's `ip`. Some systems have it only on root's path."""
    return installed_program("ip")


def address_of(node_id: int) -> str:
    """Return a node's address, which contains its id: node 201 has 10.0.0.201."""
    return str(IPv4Address(_NETWORK + node_id))


def node_of(address: str) -> int:
    """Return the id of the node with that address."""
    return int(IPv4Address(address)) - _NETWORK


def _hardware_address(node_id: int) -> bytes:
    return b"\x02\x01" + (_NETWORK + node_id).to_bytes(4, "big")


class SwitchPort:
    """The connection of node `node_id` to the switch. Other hosts reach it at `address`."""

    def __init__(self, node_id: int, namespace: int, device: str) -> None:
        self.node_id = node_id
        self.address = address_of(node_id)
        self.namespace = namespace
        with _inside(namespace):
            self._kernel = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
            self._device = socket.if_nametoindex(device)
        self._lock = threading.Lock()

    def entered(self) -> AbstractContextManager[None]:
        """Move the calling thread onto this host. Sockets, processes and threads that it creates there stay there."""
        return _inside(self.namespace)

    def send_to(self, other: int, reaches: bool) -> None:
        """Make this host's packets to node `other` arrive or vanish."""
        attributes = _attribute(_IP_ADDRESS, IPv4Address(address_of(other)).packed)
        attributes += _attribute(_HARDWARE_ADDRESS, _hardware_address(other) if reaches else _UNUSED_HARDWARE_ADDRESS)
        # The message is a `struct ndmsg` with its attributes, and the header a `struct nlmsghdr` of 16 bytes.
        message = struct.pack("=BxxxiHBB", socket.AF_INET, self._device, _PERMANENT, 0, 0) + attributes
        header = struct.pack("=IHHII", 16 + len(message), _REPLACE_NEIGHBOUR, _ASK_FOR_ANSWER_AND_REPLACE, 1, 0)
        with self._lock:
            self._kernel.send(header + message)
            answer = self._kernel.recv(4096)
        kind, code = struct.unpack_from("=H", answer, 4)[0], struct.unpack_from("=i", answer, 16)[0]
        if kind != _ERROR or code:
            raise OSError(-code, f"the neighbour {other} of {self.node_id} cannot be set: {os.strerror(-code)}")


def _attribute(kind: int, value: bytes) -> bytes:
    return struct.pack("=HH", 4 + len(value), kind) + value + bytes(-len(value) % 4)


class Network:
    """The switch and its endpoints, by node id. Needs private namespaces (see `system.namespaces`)."""

    def __init__(self) -> None:
        own = os.open("/proc/self/ns/net", os.O_RDONLY)
        ip(
            "link set lo up",
            f"link add switch address {_hardware_address(OBSERVER).hex(':')} type bridge",
            "link set switch up",
            f"addr add {address_of(OBSERVER)}/8 dev switch",
        )
        self._observer = SwitchPort(OBSERVER, own, "switch")
        self.endpoints: dict[int, SwitchPort] = {}

    def add(self, node_id: int) -> SwitchPort:
        """Add an endpoint that is connected to all others."""
        made: list[int] = []
        maker = threading.Thread(target=lambda: made.append(_new_namespace()))
        maker.start()
        maker.join()
        namespace = made[0]
        ip(
            f"link add host{node_id} type veth peer name eth0 address {_hardware_address(node_id).hex(':')} "
            f"netns /proc/{os.getpid()}/fd/{namespace}",
            f"link set host{node_id} master switch up",
        )
        with _inside(namespace):
            ip("link set lo up", "link set eth0 up", f"addr add {address_of(node_id)}/8 dev eth0")
        host = SwitchPort(node_id, namespace, "eth0")
        for other in (self._observer, *self.endpoints.values()):
            other.send_to(node_id, True)
            host.send_to(other.node_id, True)
        self.endpoints[node_id] = host
        return host


@contextmanager
def _inside(namespace: int) -> Iterator[None]:
    before = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    try:
        os.setns(namespace)
        yield
    finally:
        os.setns(before)
        os.close(before)


def _new_namespace() -> int:
    os.unshare(os.CLONE_NEWNET)
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


def ip(*commands: str) -> None:
    """Run iproute2 commands in the calling thread's namespace. Raises OSError."""
    done = subprocess.run(
        [str(_program()), "-batch", "-"], input="\n".join(commands), capture_output=True, text=True, timeout=60
    )
    if done.returncode:
        raise OSError(f"the network cannot be created: {' '.join(done.stderr.split())}")

"""Delays the packets of a link by routing them through Fencepost.

The packets of a slow link go into a TUN device, and are written to the destination's device when they are due. This
needs no traffic control in the kernel, and costs nothing while no link is slow.

A link can also be held: its open connections stall, and new ones work. This models a network in which one of several
paths is dead. Held packets arrive when the link is released, even if the sender has closed the connection, because a
real kernel retransmits them for up to 51 seconds.
"""

import heapq
import os
import queue
import select
import struct
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from ipaddress import IPv4Address
from pathlib import Path

from fencepost.harness.engines.servers.links import Link
from fencepost.harness.tools.real_time.network.switch import Network, address_of, ip, node_of

_DEVICE, _TUN = "late", "/dev/net/tun"
#: Linux's TUNSETIFF, and IFF_TUN | IFF_NO_PI.
_SET_INTERFACE, _IP_PACKETS_ONLY = 0x400454CA, 0x1001
_MAX_BYTES = 65_536
#: The places of fields in an IPv4 header.
_PROTOCOL, _SOURCE, _DESTINATION = 9, slice(12, 16), slice(16, 20)
#: TCP's protocol number, the place of the flags in its header, and the flag that opens a connection.
_TCP, _FLAGS, _SYN = 6, 13, 0x02


class _HeldLink:
    """The packets held on one link.

    new: the connections (both ports) that were opened since the hold began.
    """

    def __init__(self) -> None:
        self.new: set[bytes] = set()
        self.packets: list[bytes] = []

    def keeps(self, packet: bytes) -> bool:
        """Keep the packet if it belongs to an older connection. Return whether it was kept."""
        if packet[_PROTOCOL] != _TCP:
            return False
        segment = packet[(packet[0] & 0x0F) * 4 :]  # skip the IP header, whose length is given in 32-bit words
        ports = segment[:4]
        if segment[_FLAGS] & _SYN:
            self.new.add(ports)
        if ports in self.new:
            return False
        self.packets.append(packet)
        return True


def why_not() -> str | None:
    """Return why packets cannot be delayed on this machine, or None."""
    try:
        os.close(os.open(_TUN, os.O_RDWR))
    except OSError as error:
        return f"links cannot be slowed down, because {_TUN} cannot be opened ({error.strerror})"
    return None


class PacketDelayer:
    """Forwards the packets of slow and held links.

    is_open: returns whether a link passes packets at this moment.
    """

    def __init__(self, network: Network, is_open: Callable[[Link], bool]) -> None:
        self._network = network
        self._is_open = is_open
        self._latency_us: dict[Link, int] = {}
        self._devices: dict[int, int] = {}
        #: A heap of (due time in nanoseconds, sequence number, link, packet).
        self._held: list[tuple[int, int, Link, bytes]] = []
        self._last_ns: dict[Link, int] = {}
        self._holds: dict[Link, _HeldLink] = {}
        self._released: queue.SimpleQueue[list[bytes]] = queue.SimpleQueue()
        self._number = 0
        self._wake, self._waker = os.pipe()
        self._thread: threading.Thread | None = None

    def slow_down(self, link: Link, latency_us: int) -> None:
        """Set the extra latency of the link. It is routed through Fencepost until `heal`."""
        if link not in self._latency_us:
            self._take_over(link)
        self._latency_us[link] = latency_us

    def hold(self, link: Link) -> None:
        """Stall the link's open connections. New connections work."""
        self._holds[link] = _HeldLink()
        self.slow_down(link, self._latency_us.get(link, 0))

    def release(self, link: Link) -> None:
        """Deliver the packets that were held."""
        hold = self._holds.pop(link, None)
        if hold is not None:
            self._released.put(hold.packets)
            os.write(self._waker, b".")

    def heal(self) -> None:
        """Route all links directly again. Packets that are still waiting are delivered."""
        for link in list(self._holds):
            self.release(link)
        for source, destination in self._latency_us:
            with self._network.endpoints[source].entered():
                ip(f"route del {address_of(destination)}/32 dev {_DEVICE}")
        self._latency_us = {}

    def _take_over(self, link: Link) -> None:
        source, destination = link
        for node in link:
            if node not in self._devices:
                self._devices[node] = self._open_device(node)
        with self._network.endpoints[source].entered():
            ip(f"route replace {address_of(destination)}/32 dev {_DEVICE} src {address_of(source)}")
        if self._thread is None:
            self._thread = threading.Thread(target=self._forward_loop, name="late packets", daemon=True)
            self._thread.start()
        os.write(self._waker, b".")

    def _open_device(self, node: int) -> int:
        import fcntl

        with self._network.endpoints[node].entered():
            device = os.open(_TUN, os.O_RDWR | os.O_NONBLOCK)
            fcntl.ioctl(device, _SET_INTERFACE, struct.pack("16sH22x", _DEVICE.encode(), _IP_PACKETS_ONLY))
            ip(f"link set {_DEVICE} up")
            # Replies take another route, so the reverse path filter would drop these packets.
            for name in ("all", _DEVICE):
                Path(f"/proc/sys/net/ipv4/conf/{name}/rp_filter").write_text("0")
        return device

    def _forward_loop(self) -> None:
        while True:
            wait_s = max(0, self._held[0][0] - time.monotonic_ns()) / 1e9 if self._held else None
            ready, _, _ = select.select([self._wake, *self._devices.values()], [], [], wait_s)
            for file in ready:
                packet = os.read(file, _MAX_BYTES)
                if file != self._wake and packet[0] >> 4 == 4:  # IPv4
                    self._enqueue(packet)
            while not self._released.empty():
                for packet in self._released.get():
                    self._enqueue(packet)
            while self._held and self._held[0][0] <= time.monotonic_ns():
                _, _, link, packet = heapq.heappop(self._held)
                if self._is_open(link):
                    with suppress(OSError):  # the host is being removed
                        os.write(self._devices[link[1]], packet)

    def _enqueue(self, packet: bytes) -> None:
        """Hold the packet, or queue it for delivery. The packets of one link stay in order."""
        source, destination = (node_of(str(IPv4Address(packet[part]))) for part in (_SOURCE, _DESTINATION))
        link = source, destination
        hold = self._holds.get(link)
        if hold is not None and hold.keeps(packet):
            return
        due_ns = time.monotonic_ns() + self._latency_us.get(link, 0) * 1_000
        due_ns = self._last_ns[link] = max(due_ns, self._last_ns.get(link, 0))
        self._number += 1
        heapq.heappush(self._held, (due_ns, self._number, link, packet))

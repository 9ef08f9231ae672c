"""Finds the sockets that listen at an address, in Linux's /proc. It never connects to them.

A socket is named by its *link*, the target of a file descriptor for it, such as `socket:[1234]`.
"""

import contextlib
import os
import socket
import struct
from collections.abc import Iterator
from ipaddress import IPv4Address, IPv6Address, ip_address
from itertools import islice

from fencepost.harness.runtime.process_table import PROC

Ip = IPv4Address | IPv6Address
_LISTENING = "0A"
#: A flag and a type of Unix sockets.
_ACCEPTING, _DATAGRAM = "00010000", "0002"


def ip_of(address: bytes | str) -> Ip:
    """Return an IP address. An IPv4 address that is written as IPv6 becomes IPv4."""
    ip = ip_address(address)
    return ip.ipv4_mapped or ip if isinstance(ip, IPv6Address) else ip


def tcp_listeners() -> Iterator[tuple[Ip, int, str]]:
    """Yield the address, the port and the link of each listener on this machine."""
    for table in ("net/tcp", "net/tcp6"):
        with contextlib.suppress(FileNotFoundError), (PROC / table).open() as lines:
            for line in islice(lines, 1, None):
                _, local, _, state, _, _, _, _, _, inode, *_ = line.split()
                if state != _LISTENING:  # the listeners come first
                    break
                in_hex, port = local.split(":")
                parts = [struct.pack("=I", int(in_hex[start : start + 8], 16)) for start in range(0, len(in_hex), 8)]
                yield ip_of(b"".join(parts)), int(port, 16), f"socket:[{inode}]"


def tcp_links_at(ip: Ip, port: int) -> set[str]:
    """Return the listeners that may get a connection to this address."""
    on_port = [(bound, link) for bound, bound_port, link in tcp_listeners() if bound_port == port]
    if exact := {link for bound, link in on_port if bound == ip}:
        return exact
    return {link for bound, link in on_port if bound.is_unspecified and _is_of_this_machine(ip)}


def unix_links_at(path: str) -> set[str]:
    """Return the listeners that may have this resolved path. /proc does not say where a relative path begins."""
    links = set()
    for line in os.fsdecode((PROC / "net/unix").read_bytes()).splitlines()[1:]:
        match line.split(maxsplit=7):
            case [_, _, _, flags, kind, _, inode, bound] if flags == _ACCEPTING or kind == _DATAGRAM:
                is_relative = not bound.startswith("/")
                if (
                    os.path.basename(path) == os.path.basename(bound)
                    if is_relative
                    else os.path.realpath(bound) == path
                ):
                    links.add(f"socket:[{inode}]")
    return links


def _is_of_this_machine(ip: Ip) -> bool:
    family = socket.AF_INET if ip.version == 4 else socket.AF_INET6
    with contextlib.suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.bind((str(ip), 0))
        return True
    return False

"""Links between servers where namespaces are not permitted."""

from pathlib import Path

import pytest
from real_servers.real_sandbox import run

from fencepost.harness.tools.real_time.hosts.preload import library

pytestmark = pytest.mark.skipif(library() is None, reason="the library for real servers was not compiled")

#: Host 1 is a process that reads "NAME WORD" lines, and sends each word to host 2 over the named connection.
_TWO_HOSTS = """
import os, subprocess, time
from fencepost.harness.tools.real_time.hosts import namespaces
namespaces.why_not = lambda: "not permitted"
SPEAKER = '''
import socket, sys
ends = {}
for line in sys.stdin:
    name, word = line.split()
    if name not in ends:
        ends[name] = socket.create_connection((sys.argv[1], 9092))
    ends[name].close() if word == "bye" else ends[name].sendall(word.encode())
'''
def heard(end, seconds=60):
    end.settimeout(seconds)
    try:
        return end.recv(100).decode()
    except OSError as error:
        return type(error).__name__
with Sandbox() as sandbox:
    one, two = sandbox.add_host(1), sandbox.add_host(2)
    links, ear = Links(sandbox.link_control), socket.create_server((two.address, 9092))
    speaker = subprocess.Popen([sys.executable, "-c", SPEAKER, two.address], stdin=subprocess.PIPE, text=True,
                               env={**os.environ, **one.preload.environment()})
    def say(*words):
        print(*words, file=speaker.stdin, flush=True)
    say("old", "hello")
    old, (address, _) = ear.accept()
    assert (address, heard(old)) == (one.address, "hello")
"""


def test_a_cut_stops_one_direction_until_it_is_healed(tmp_path: Path) -> None:
    assert run(
        _TWO_HOSTS
        + """
    links.cut(2, 1)
    say("old", "first")
    print(heard(old))
    links.cut(1, 2)
    say("old", "second")
    print(heard(old, 0.5))
    links.heal(())
    print(heard(old))
""",
        tmp_path,
    ).split() == ["first", "TimeoutError", "second"]
    assert not list(tmp_path.iterdir())


def test_held_data_arrives_after_its_retry(tmp_path: Path) -> None:
    assert run(
        _TWO_HOSTS
        + """
    links.hold(1, 2)
    say("old", "first"), say("old", "bye"), say("new", "again")
    print(heard(ear.accept()[0]), heard(old, 0.3))
    links.hold(1, 2, -1)
    print(heard(old))
""",
        tmp_path,
    ).split() == ["again", "TimeoutError", "first"]


def test_a_link_is_slowed_down_and_reset(tmp_path: Path) -> None:
    assert run(
        _TWO_HOSTS
        + """
    links.slow_down(1, 2, 300_000)
    began = time.monotonic()
    say("old", "late")
    print(heard(old), time.monotonic() - began >= 0.29)
    sandbox.link_control.reset((2, 1))
    print(heard(old))
""",
        tmp_path,
    ).split() == ["late", "True", "ConnectionResetError"]

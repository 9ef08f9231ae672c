"""Servers in threads and other event loops are no obstacle."""

import socket
from pathlib import Path

import pytest
from programs.virtual_programs import printed

HTTP = """
import http.server, threading
server = http.server.ThreadingHTTPServer(("127.0.0.1", PORT), http.server.BaseHTTPRequestHandler)
threading.Thread(target=server.serve_forever).start()
time.sleep(20)
server.shutdown()
print(server.server_port)
"""
ACCEPT = """
server = socket.create_server(("127.0.0.1", PORT))
server.settimeout(20)
try: server.accept()
except TimeoutError: print(server.getsockname()[1])
"""
SELECTOR = """
import selectors, threading
selector, (outlet, inlet) = selectors.DefaultSelector(), os.pipe()
selector.register(socket.create_server(("127.0.0.1", PORT)), selectors.EVENT_READ)
selector.register(outlet, selectors.EVENT_READ, PORT)
threading.Timer(20, os.write, (inlet, b"x")).start()
print(*(key.data for key, _ in selector.select()))
"""


@pytest.mark.parametrize("source", [HTTP, ACCEPT, SELECTOR], ids=["http.server", "accept", "selector"])
def test_a_server_idles_and_needs_no_real_port(tmp_path: Path, source: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = str(taken.getsockname()[1])
        assert printed(tmp_path, source.replace("PORT", port)) == [port]


def test_a_thread_has_a_loop_of_its_own(tmp_path: Path) -> None:
    source = "print(asyncio.run(asyncio.to_thread(asyncio.run, asyncio.sleep(50, 'woke'))))"
    assert printed(tmp_path, source) == ["woke"]


@pytest.mark.parametrize("run", ["uvloop.run", "uvloop.new_event_loop().run_until_complete"])
def test_uvloop_gives_the_virtual_loop(tmp_path: Path, run: str) -> None:
    pytest.importorskip("uvloop")
    assert printed(tmp_path, f"import uvloop\nprint({run}(asyncio.sleep(50, 'woke')))") == ["woke"]

"""The smallest dependency: a server that keeps each line that it gets, and answers with their number."""

import contextlib
import socketserver
import threading
from collections.abc import Iterator


class LineStore(socketserver.ThreadingTCPServer):
    """may_answer: clear it to hold the answers back."""

    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.lines: list[str] = []
        self.has_line, self.may_answer = threading.Event(), threading.Event()
        self.may_answer.set()


class _Handler(socketserver.StreamRequestHandler):
    server: LineStore

    def handle(self) -> None:
        with contextlib.suppress(OSError):
            for line in self.rfile:
                self.server.lines.append(line.decode().strip())
                self.server.has_line.set()
                self.server.may_answer.wait()
                self.wfile.write(b"%d\n" % len(self.server.lines))


@contextlib.contextmanager
def serving[S: socketserver.BaseServer](server: S) -> Iterator[S]:
    """Serve in a thread during the block."""
    with server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()

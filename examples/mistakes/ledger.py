"""A tiny database of ids. With a port it serves; without one it prints what it has stored."""

import os
import socketserver
import sys
from pathlib import Path

FILE = Path(os.environ["FENCEPOST_RUN_DIR"], "ledger")


class Store(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            with FILE.open("ab") as file:
                file.write(line)
            self.wfile.write(b"+")


if sys.argv[1:]:
    socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[1])), Store).serve_forever()
elif FILE.exists():
    print(*set(FILE.read_text().split()), sep="\n")

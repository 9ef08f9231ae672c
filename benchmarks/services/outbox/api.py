"""Takes orders by HTTP, and stores each in one transaction with its row of the outbox."""

import json
import os
import sys
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, HTTPServer

import psycopg


class Shop(HTTPServer):
    request_queue_size = 128
    database = None

    def place(self, order):
        if self.database is None or self.database.closed:
            self.database = psycopg.connect(os.environ["DATABASE_URL"])
        with self.database.transaction():
            self.database.execute("INSERT INTO orders VALUES (%(order_id)s, %(customer)s)", order)
            row = order["customer"], json.dumps(order)
            self.database.execute("INSERT INTO outbox (key, value) VALUES (%s, %s)", row)


class Orders(BaseHTTPRequestHandler):
    def do_POST(self):
        try:
            self.server.place(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response_only(HTTPStatus.CREATED)
        except psycopg.OperationalError:
            self.send_response_only(HTTPStatus.SERVICE_UNAVAILABLE)
        self.end_headers()


Shop(("127.0.0.1", int(sys.argv[1])), Orders).serve_forever()

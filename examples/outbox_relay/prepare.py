"""Fills the outbox with events, as a service would in its own transactions."""

import os
import sqlite3
from contextlib import closing

DATABASE = os.path.join(os.environ.get("FENCEPOST_RUN_DIR", "."), "outbox.db")

with closing(sqlite3.connect(DATABASE)) as database, database:
    database.executescript("DROP TABLE IF EXISTS outbox; CREATE TABLE outbox (id INTEGER PRIMARY KEY, payload TEXT)")
    database.executemany("INSERT INTO outbox VALUES (?, ?)", [(number, f"event {number}") for number in range(200)])

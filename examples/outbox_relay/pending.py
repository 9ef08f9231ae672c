"""Prints the id of each event in the outbox, one a line, for `--input-ids`."""

import os
import sqlite3
from contextlib import closing

DATABASE = os.path.join(os.environ.get("FENCEPOST_RUN_DIR", "."), "outbox.db")

with closing(sqlite3.connect(DATABASE)) as database:
    for (event_id,) in database.execute("SELECT id FROM outbox"):
        print(event_id)

"""Prints the order of each shipment, one a line, for `--output-ids`."""

import os
import sqlite3
from contextlib import closing

DATABASE = os.path.join(os.environ.get("FENCEPOST_RUN_DIR", "."), "shipments.db")

with closing(sqlite3.connect(DATABASE)) as database:
    for (order_id,) in database.execute("SELECT order_id FROM shipments"):
        print(order_id)

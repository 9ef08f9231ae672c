"""Prints the order of each shipment, one a line, for `--output-ids`."""

import os
import sqlite3
from contextlib import closing

with closing(sqlite3.connect(os.path.join(os.environ["FENCEPOST_RUN_DIR"], "shipments.db"))) as database:
    for (order_id,) in database.execute("SELECT order_id FROM shipments"):
        print(order_id)

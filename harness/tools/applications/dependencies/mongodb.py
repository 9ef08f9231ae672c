"""A program that waits for the run's MongoDB, or dumps it. Its arguments are `ready` or `dump`, and the port.

It uses the driver, because MongoDB's shell and tools are seldom installed with the server.
"""

import contextlib
import json
import sys
from typing import Any

from pymongo import MongoClient
from pymongo.errors import OperationFailure

_SYSTEM = ("admin", "config", "local")


def _is_ready(client: MongoClient[Any], address: str) -> bool:
    with contextlib.suppress(OperationFailure):  # it is no replica set, or has been initiated
        client.admin.command("replSetInitiate", {"_id": "rs0", "members": [{"_id": 0, "host": address}]})
    return bool(client.admin.command("hello")["isWritablePrimary"])


def _as_text(value: object) -> str:
    return f"\\x{value.hex()}" if isinstance(value, bytes) else str(value)


def _dump(client: MongoClient[Any]) -> None:
    for name in sorted(set(client.list_database_names()).difference(_SYSTEM)):
        sys.stdout.write(f"(database)\t{name}\n")
        for collection in client[name].list_collections():
            if collection["type"] != "view" and not collection["name"].startswith("system."):
                sys.stdout.write(f"(table)\t{collection['name']}\n")
                for document in client[name][collection["name"]].find():
                    sys.stdout.write(f"{collection['name']}\t{json.dumps(document, default=_as_text)}\n")


def main(verb: str, port: str) -> int:
    """Test whether MongoDB is ready, or print its documents. Return the exit code."""
    address = f"127.0.0.1:{port}"
    with MongoClient[Any](
        address,
        directConnection=True,
        serverSelectionTimeoutMS=5_000,
        # The server takes dates and texts that Python does not.
        datetime_conversion="DATETIME_AUTO",
        unicode_decode_error_handler="replace",
    ) as client:
        if verb == "ready":
            return 0 if _is_ready(client, address) else 1
        _dump(client)
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))

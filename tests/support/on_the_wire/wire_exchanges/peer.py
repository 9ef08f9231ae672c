"""One broker as an exchange sees it, and the text of its responses."""

import re
import struct
import uuid
import zlib
from collections.abc import Callable
from typing import Any

from on_the_wire.wire_messages import request_frame, response_data

#: Fields that depend on the installation, or are free text.
_IGNORED = (
    "throttle_time",
    "host",
    "port",
    "cluster_id",
    "error_message",
    "batch_index_error_message",
    "documentation",
    "log_dir",
    "total_bytes",
    "usable_bytes",
    "session_id",
)
#: Fields whose values a broker chooses. They are numbered in the order in which they appear.
_CHOSEN = ("producer_id", "member_id", "leader")
_YEAR_2020_MS = 1_577_836_800_000
_ATTEMPTS = 600


class Peer:
    """Subclasses move the bytes. lines: each request's API and version, with its response."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.lines: list[str] = []
        self._numbers: dict[Any, int] = {}

    def exchange(self, frames: bytes) -> bytes | None:
        """Send bytes, and return the next response without its length; or None if the broker closes the connection."""
        raise NotImplementedError

    def wait(self) -> None:
        """Let a tenth of a second pass."""
        raise NotImplementedError

    def now_ms(self) -> int:
        """Return the broker's time."""
        raise NotImplementedError

    def ask(self, api: str, version: int, /, only: Callable[[Any], Any] | None = None, **values: Any) -> Any:
        """Send a request, note its response or the part that `only` returns, and return the response."""
        response = self.silently(api, version, **values)
        shown = "closed" if response is None else self._text("", response if only is None else only(response))
        self.lines.append(f"{api} {version}: {shown}")
        return response

    def silently(self, api: str, version: int, /, **values: Any) -> Any:
        frame = self.exchange(request_frame(api, version, **values))
        return None if frame is None else response_data(api, version, frame)

    def send_bytes(self, label: str, frames: bytes) -> None:
        """Send any bytes, and note the correlation id and the first two bytes of the next response."""
        frame = self.exchange(frames)
        self.lines.append(f"{label}: {'closed' if frame is None else frame[:6].hex()}")

    def until(self, is_done: Callable[[Any], bool], api: str, version: int, /, **values: Any) -> Any:
        """Repeat a request, without a note, until the broker has done some work in the background."""
        for _ in range(_ATTEMPTS):
            if is_done(response := self.silently(api, version, **values)):
                return response
            self.wait()
        raise TimeoutError(f"{api}: {response}")

    def topic(self, suffix: str = "", partitions: int = 1, **configs: str) -> tuple[str, uuid.UUID]:
        """Create a topic with a name of this exchange, and return its name and id when it can be written."""
        name = f"{self.name.replace('_', '-')}{suffix}"
        created = self.silently(
            "create_topics",
            7,
            topics=[
                {
                    "name": name,
                    "num_partitions": partitions,
                    "replication_factor": 1,
                    "configs": [{"name": key.replace("_", "."), "value": value} for key, value in configs.items()],
                }
            ],
        )
        assert created["topics"][0]["error_code"] is None, created
        self.await_partitions(name, partitions)
        return name, created["topics"][0]["topic_id"]

    def await_partitions(self, topic: str, count: int) -> None:
        self.until(
            lambda response: not any(one["error_code"] for one in response["topics"][0]["partitions"]),
            "list_offsets",
            7,
            replica_id=-1,
            topics=[{"name": topic, "partitions": [{"partition_index": n, "timestamp": -1} for n in range(count)]}],
        )

    def _text(self, field: str, value: Any) -> str:
        """Return a value as one line, without the fields that are empty, None or -1."""
        if isinstance(value, dict) and value.get("error_code") and ("base_offset" in value or "records" in value):
            value = {**value, "log_start_offset": None, "aborted_transactions": None}  # no client reads these
        if isinstance(value, dict):
            texts = ((name, self._text(name, inner)) for name, inner in value.items() if name not in _IGNORED)
            return "{" + " ".join(f"{name}={text}" for name, text in texts if text not in ("-1", "{}", "None")) + "}"
        if isinstance(value, list | tuple):
            return "[" + " ".join(self._text(field, inner) for inner in value) + "]"
        if field == "records" and value:
            return self._text("", _batches(value))
        if isinstance(value, uuid.UUID) or (field in _CHOSEN and value not in (None, "", -1)):
            return f"#{self._numbers.setdefault(value, len(self._numbers))}"
        if isinstance(value, int) and _YEAR_2020_MS < value < 2 * _YEAR_2020_MS:
            return "now"
        return value.hex() if isinstance(value, bytes) else re.sub(r"(?s)(.{60}).+", r"\1...", str(value))


def _batches(data: bytes) -> list[dict[str, int]]:
    """Return the header of each complete batch, a checksum of its records, and the size of the rest."""
    names = (
        "offset",
        "length",
        "epoch",
        "attributes",
        "last_delta",
        "time",
        "max_time",
        "producer_id",
        "producer_epoch",
        "sequence",
        "count",
    )
    batches = []
    while len(data) >= 61 and len(data) >= (end := 12 + struct.unpack_from(">i", data, 8)[0]):
        header = dict(zip(names, struct.unpack_from(">qii5xhiqqqhii", data), strict=True))
        batches.append({**header, "content": zlib.crc32(data[61:end])})
        data = data[end:]
    return [*batches, {"partial_bytes": len(data)}] if data else batches

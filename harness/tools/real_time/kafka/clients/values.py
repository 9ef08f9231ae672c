"""The values of records. The history has only a record's id, and the rest of its value follows from that."""

from hashlib import shake_128


def value_of(record: str, filler_bytes: int = 0) -> bytes:
    """Return the value for a record id: the id, and then a filler that compresses to about half."""
    if not filler_bytes:
        return record.encode()
    filler = shake_128(f"{record} {filler_bytes}".encode()).hexdigest(filler_bytes // 2 + 1)
    return f"{record} {filler[:filler_bytes]}".encode()


def record_in(value: bytes | None) -> str:
    """Return the id in a value that was read. A value that has changed gives an id that nobody has sent."""
    record, _, filler = (value or b"").decode(errors="replace").partition(" ")
    return record if (value or b"") == value_of(record, len(filler)) else f"{record} (changed)"

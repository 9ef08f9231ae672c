"""Converts between single offsets and inclusive ranges of them, and puts a range into words."""

from collections.abc import Iterable, Iterator


def ranges_of[T](offsets: Iterable[tuple[int, T]]) -> list[tuple[int, int, T]]:
    """Return (first, last, value) for each run of consecutive offsets that have the same value."""
    ranges: list[tuple[int, int, T]] = []
    for offset, value in offsets:
        if ranges and ranges[-1][1:] == (offset - 1, value):
            ranges[-1] = ranges[-1][0], offset, value
        else:
            ranges.append((offset, offset, value))
    return ranges


def offsets_in[T](ranges: Iterable[tuple[int, int, T]], lowest: int = 0) -> Iterator[tuple[int, T]]:
    """Yield each offset from `lowest` on, with the value of its range."""
    for first, last, value in ranges:
        for offset in range(max(first, lowest), last + 1):
            yield offset, value


def offsets_words(start_offset: int, end_offset: int) -> str:
    """Return "offsets 3 to 7", "offset 3" or "nothing". The end is exclusive."""
    if end_offset <= start_offset + 1:
        return f"offset {start_offset}" if start_offset < end_offset else "nothing"
    return f"offsets {start_offset} to {end_offset - 1}"

"""Sizes and times in the largest unit that fits."""

from fencepost.histories.text.plurals import count

DAY_MS = 86_400_000
_TIMES_MS = ((DAY_MS, "day"), (3_600_000, "hour"), (60_000, "minute"), (1000, "second"))


def size_words(size_bytes: float) -> str:
    """Format a size, such as "1.5 GiB"."""
    power = min(5, max(0, (int(size_bytes).bit_length() - 1) // 10))
    number = size_bytes / 1024**power
    return f"{round(number, 1 if number < 100 else None):g} {('B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB')[power]}"


def time_words(time_ms: float) -> str:
    """Format a duration, such as "7 days" or "36 hours", rounded down."""
    for unit_ms, unit in _TIMES_MS:
        if time_ms >= 2 * unit_ms or time_ms == unit_ms:
            return count(int(time_ms // unit_ms), unit)
    return f"{time_ms:.0f} ms"

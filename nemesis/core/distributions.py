"""Random numbers over a wide range."""

from fencepost.nemesis.core.targets import RandomSource


def log_uniform(rng: RandomSource, low: int, high: int) -> int:
    """Return a number from `low`, which must be positive, to `high`. Each doubling is about equally likely."""
    if high <= low:
        return low
    bottom = low << rng.below(((high - 1) // low).bit_length())
    return rng.between(bottom, min(high, 2 * bottom))

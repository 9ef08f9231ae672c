"""Explains why a consumer without a valid committed offset went to the end of the log.

No request shows `auto.offset.reset`. That setting and a seek to the end look the same, so neither alone is blamed.
"""

from fencepost.checkers.kafka.guarantees.damage import Blame, Party


def began_at_end(why: str) -> Blame:
    """Name both possible causes, with this evidence."""
    return Party.SETTING_OR_APPLICATION.blamed(why, "It needs auto.offset.reset=earliest, and no seek to the end")

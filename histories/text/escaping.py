"""Escapes text from an input, so that it is safe to print. All output uses this one definition.

A control character can clear a terminal or forge a line, and a bidirectional mark reverses the text that follows it.
"""

import re

#: C0 and C1 controls, the bidirectional marks, embeddings and isolates, and the line and paragraph separators.
_UNSAFE = re.compile("[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]")


def printable(text: str) -> str:
    r"""The text as one line, with each unsafe character written as Python would: `\n`, `\x1b`, `\u202e`.

    Escaping twice changes nothing. A text of several lines is joined from lines that have each passed through here.
    """
    return _UNSAFE.sub(lambda match: match[0].encode("unicode_escape").decode(), text)

"""Decodes text files as editors save them: UTF-8 with or without a byte-order mark, or Windows' UTF-16."""

import codecs

#: The byte-order marks, and their encodings.
_MARKS = ((codecs.BOM_UTF8, "utf-8-sig"), (codecs.BOM_UTF16_LE, "utf-16"), (codecs.BOM_UTF16_BE, "utf-16"))


def encoding_of(start: bytes) -> str:
    """Return the encoding of a text that begins with these bytes."""
    return next((encoding for mark, encoding in _MARKS if start.startswith(mark)), "utf-8")


def decoded(content: bytes) -> str:
    """Return the text of a whole file, without its byte-order mark. Raises UnicodeDecodeError."""
    return content.decode(encoding_of(content))

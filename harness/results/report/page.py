"""Builds one HTML file from data, styles and scripts.

Content from a history is never treated as markup. It is embedded as JSON in an element that browsers do not execute,
and the scripts insert it only as text. A Content Security Policy forbids all other scripts and all network access.
"""

import base64
import gzip
import hashlib
import json
import re
from collections.abc import Mapping, Sequence
from importlib.resources import files
from string import Template
from typing import Any

from fencepost.histories.text.escaping import printable

_JSON_ESCAPE = re.compile(r"\\(?:u[0-9a-f]{4}|.)")
_CODE = re.compile(r"<(style|script)>(.*?)</\1>", re.DOTALL)
#: In execution order.
_SCRIPTS = (
    "d3.min.js",
    "words.js",
    "paint.js",
    "rows.js",
    "partition_row.js",
    "client_row.js",
    "output_row.js",
    "charts.js",
    "order.js",
    "marks.js",
    "timeline.js",
    "tools.js",
    "details.js",
    "panels.js",
    "violation.js",
    "explanation.js",
    "summary.js",
    "journal.js",
    "address.js",
    "report.js",
)


def page(
    title: str,
    data: Mapping[str, Any],
    body: str = "report.html",
    scripts: Sequence[str] = _SCRIPTS,
    may_fetch: bool = False,
    styles: Sequence[str] = ("panels.css", "claims.css"),
    frames: Sequence[str] = (),
) -> str:
    """Return the HTML of a page.

    data: JSON data in the format that the last script documents.
    may_fetch: allow requests to the page's own server.
    frames: other pages of this function that it shows in frames. They become the field `frames` of the data, in Base64.
    """
    style = "".join(map(_file, ("report.css", *styles)))
    texts = [_file(name) for name in scripts]
    allowed = {"style": [style], "script": list(texts)}
    for frame in frames:  # A frame inherits the policy of its page.
        for tag, text in _CODE.findall(frame):
            allowed[tag].append(text)
    if any(frames):
        data = {**data, "frames": [base64.b64encode(frame.encode()).decode() for frame in frames]}
    sources = "".join(f"{tag}-src {' '.join(dict.fromkeys(map(_hash, code)))}; " for tag, code in allowed.items())
    policy = f"default-src 'none'; {sources}img-src data:"
    if may_fetch:
        policy += "; connect-src 'self'"
    return Template(_file(body)).substitute(
        title=escaped(title),
        style=style,
        data=_inert(data),
        policy=policy,
        scripts="\n".join(f"<script>{text}</script>" for text in texts),
    )


def packed(data: Any) -> str:
    """Return the data as gzipped JSON in Base64."""
    return base64.b64encode(gzip.compress(_shown(data).encode(), 6, mtime=0)).decode()


def escaped(text: str) -> str:
    """Escape text for HTML."""
    return "".join(
        letter if " " <= letter <= "~" and letter not in "&<>\"'" else f"&#{ord(letter)};" for letter in printable(text)
    )


def _inert(data: Any) -> str:
    """Return JSON without angle brackets, so that it cannot close its script element."""
    return _shown(data).replace("<", "\\u003c").replace(">", "\\u003e")


def _shown(data: Any) -> str:
    """Return JSON in which control characters and bidirectional marks are visible escapes. Line breaks are kept."""
    return _JSON_ESCAPE.sub(
        lambda match: match[0] if match[0] == "\\n" else json.dumps(printable(json.loads(f'"{match[0]}"')))[1:-1],
        json.dumps(data, separators=(",", ":")),
    )


def _hash(script: str) -> str:
    """Return the Content Security Policy source that allows exactly this text."""
    return f"'sha256-{base64.b64encode(hashlib.sha256(script.encode()).digest()).decode()}'"


def _file(name: str) -> str:
    return files("fencepost.harness.results.report.web").joinpath(name).read_text(encoding="utf-8")

"""The page: data, styles and scripts in one HTML file.

What came from a history is text, never markup: it stands in the page as JSON, in an element that no browser runs, and
the scripts hand it on as text only. A policy in the page forbids every other script, and all that would use a network.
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

from fencepost.histories.escaping import printable

_JSON_ESCAPE = re.compile(r"\\(?:u[0-9a-f]{4}|.)")
#: In the order in which they are run.
_SCRIPTS = (
    "d3.min.js", "words.js", "paint.js", "rows.js", "partition_row.js", "client_row.js", "charts.js", "order.js",
    "marks.js", "timeline.js", "tools.js", "report.js")


def page(
    title: str, data: Mapping[str, Any], body: str = "report.html", scripts: Sequence[str] = _SCRIPTS,
    asks: bool = False,
) -> str:
    """The HTML of a page.

    data: plain data, as its last script describes it. asks: whether it may ask the server that it came from.
    """
    style = _file("report.css")
    texts = [_file(name) for name in scripts]
    policy = f"default-src 'none'; style-src {_hash(style)}; script-src {' '.join(map(_hash, texts))}; img-src data:"
    return Template(_file(body)).substitute(
        title=escaped(title), style=style, data=_inert(data), policy=policy + ("; connect-src 'self'" if asks else ""),
        scripts="\n".join(f"<script>{text}</script>" for text in texts))


def packed(data: Any) -> str:
    """Plain data as text that takes little room: JSON, gzipped, in base 64."""
    return base64.b64encode(gzip.compress(_shown(data).encode(), 6, mtime=0)).decode()


def escaped(text: str) -> str:
    """Text for HTML."""
    return "".join(
        letter if " " <= letter <= "~" and letter not in "&<>\"'" else f"&#{ord(letter)};"
        for letter in printable(text))


def _inert(data: Any) -> str:
    """JSON that holds no markup, whatever the data holds."""
    return _shown(data).replace("<", "\\u003c").replace(">", "\\u003e")


def _shown(data: Any) -> str:
    """JSON whose strings have control characters and bidirectional marks as visible escapes; line breaks stay."""
    return _JSON_ESCAPE.sub(
        lambda match: match[0] if match[0] == "\\n" else json.dumps(printable(json.loads(f'"{match[0]}"')))[1:-1],
        json.dumps(data, separators=(",", ":")))


def _hash(script: str) -> str:
    """How a policy names the one text that it allows."""
    return f"'sha256-{base64.b64encode(hashlib.sha256(script.encode()).digest()).decode()}'"


def _file(name: str) -> str:
    return files("fencepost.harness.report.web").joinpath(name).read_text(encoding="utf-8")

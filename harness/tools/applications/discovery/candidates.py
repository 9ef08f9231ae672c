"""Finds requests that may serve as input in a project's files: its curl lines and its OpenAPI.

Only the method, the path and the body are taken, never a host or a header. No line is run.
"""

import json
import os
import re
import shlex
from collections.abc import Collection, Iterator
from contextlib import suppress
from itertools import islice, pairwise
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.deployment.file_values import read_text
from fencepost.harness.tools.applications.deployment.templates import Template
from fencepost.harness.tools.applications.discovery.openapi import WRITING_METHODS, example_requests
from fencepost.harness.tools.applications.discovery.sample import GivenInput, may_be_secret, with_new_ids
from fencepost.harness.tools.applications.effects.items import fields_of
from fencepost.histories.errors import InputError

_MOST_CANDIDATES = 12
_MOST_FILES = 300
_DEEPEST = 3
#: A longer curl line or body is left out.
_LONGEST = 8_000
_TEXT_FILE = re.compile(r"(?i)readme.*|makefile|justfile|.*\.(?:md|rst|txt|adoc|sh|mk|ya?ml|json)")
_FOREIGN_FOLDERS = ("node_modules", "vendor", "venv", "target", "build", "dist", "store")
_BODY_OPTIONS = ("-d", "--data", "--data-raw", "--data-binary", "--json")
#: Up to the end of its line or of its command. A quoted body may have several lines.
_CURL = re.compile(r"""\bcurl\s((?:'[^']*+'|"(?:[^"\\]|\\.)*+"|\\.|[^'"\\\n|;`])++)""", re.DOTALL)
_URL = re.compile(r"(?:https?://[^/\s]+|localhost|[\w.-]+:[^/\s]*[\d})]|[${][^/\s]+)(/[^?#\s]*)?(?:[?#].*)?")
#: Such as {order}, $ORDER, <order> or :order.
_PARAMETER = re.compile(r"(?<=/)[{$<:][^/]*")
_FREE_TEXT = re.compile(r"(?i)name|title|text|message|content|description|comment|note|email")


class Candidate(NamedTuple):
    """A request with a body in JSON."""

    method: str
    path: str
    body: str

    def inputs(self, topics: Collection[str]) -> Iterator[GivenInput]:
        """Yield up to three versions of the request, in the order in which to try them as input.

        The first has a unique id in its id field, and the second in a field of free text, so that it can be found in
        the output. The last is unchanged, because the service may refuse the other two.
        topics: the topics that the application reads. One of them is filled in if the path has a parameter for a topic.
        """
        topic = min(topics, default="events")
        path = _PARAMETER.sub(lambda found: topic if "topic" in found[0].lower() else "${id}", self.path)
        document = json.loads(self.body)
        bodies = []
        with suppress(InputError):
            bodies += [feed.value.text for feed in [with_new_ids(self.body, None, ()).feed] if feed]
        texts = [name for name, value in document.items() if isinstance(value, str) and _FREE_TEXT.search(name)]
        bodies += [json.dumps(document | {name: "${id}-" + document[name]}, ensure_ascii=False) for name in texts[:1]]
        for body in (*bodies, self.body):
            yield GivenInput(Feed("", value=Template(body)), path, self.method)


def candidates_in(folder: Path) -> list[Candidate]:
    """Return the requests of a project, those of curl first. A file that cannot be read has none."""
    of_curl: list[tuple[str, str, object]] = []
    of_openapi: list[tuple[str, str, object]] = []
    for path in project_files(folder, _TEXT_FILE, _DEEPEST):
        with suppress(InputError):
            text = read_text(path)
            of_curl += _curl_requests(text.replace("\r\n", "\n"))
            of_openapi += example_requests(text) if path.suffix.lower() in (".json", ".yaml", ".yml") else ()
    found = (
        Candidate(method, path, json.dumps(body, ensure_ascii=False, default=str))
        for method, path, body in (*of_curl, *of_openapi)
        if isinstance(body, dict)
    )
    return list(filter(_is_usable, dict.fromkeys(found)))[:_MOST_CANDIDATES]


def _is_usable(candidate: Candidate) -> bool:
    """Whether a request can be printed and sent: it has no secret, and no variable whose value we lack."""
    has_secret = any(may_be_secret(name, text) for name, text in fields_of(candidate.body).items())
    has_variable = "${" in _PARAMETER.sub("", candidate.path) + candidate.body
    is_path = re.fullmatch(r"/[!-~]*", candidate.path) is not None
    return is_path and len(candidate.body) <= _LONGEST and not (has_secret or has_variable)


def project_files(top: Path, pattern: re.Pattern[str], deepest: int) -> Iterator[Path]:
    """Yield the first files of a project whose names match, without those of libraries and builds."""
    return islice(_matching_files(top, pattern, deepest), _MOST_FILES)


def _matching_files(top: Path, pattern: re.Pattern[str], deepest: int) -> Iterator[Path]:
    for folder, folders, names in os.walk(top):
        is_deep = len(Path(folder).relative_to(top).parts) >= deepest
        folders[:] = sorted(name for name in folders if not (is_deep or name[0] == "." or name in _FOREIGN_FOLDERS))
        paths = (Path(folder, name) for name in sorted(names) if pattern.fullmatch(name))
        yield from (path for path in paths if path.is_file() and not path.is_symlink())


def _curl_requests(text: str) -> Iterator[tuple[str, str, object]]:
    for start in islice(re.finditer(r"\bcurl\s", text), _MOST_FILES):
        line = _CURL.match(text, start.start(), start.start() + _LONGEST)
        with suppress(ValueError, RecursionError):
            words = [
                part for word in shlex.split(line[1].replace("\\\n", " ") if line else "") for part in _parts(word)
            ]
            values = dict(pairwise(words))
            method = values.get("-X", values.get("--request", "POST")).upper()
            body = next((values[option] for option in _BODY_OPTIONS if option in values), "")
            urls = filter(None, (_URL.fullmatch(word) for word in words if word != body))
            if method in WRITING_METHODS and (url := next(urls, None)):
                yield method, url[1] or "/", json.loads(body)


def _parts(word: str) -> list[str]:
    """Split `-sXPUT` and `--data=...` into the option and its value."""
    if short := re.fullmatch(r"-[sSivfkL]*([Xd])(.*)", word, re.DOTALL):
        return [f"-{short[1]}", *filter(None, [short[2]])]
    return word.split("=", 1) if word.startswith("--") else [word]

"""Reads `[feed.NAME]` of `fencepost.toml`. All functions raise InputError.

A feed writes records to the topic NAME or, with `url`, sends HTTP requests. With `file` or `command`, its templates are
filled from samples.

`FEED_KEYS` has the function that checks and converts each key. `inside` puts the key's name before an error.
"""

import re
from collections.abc import Collection, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.tools.applications.deployment import file_values as values
from fencepost.harness.tools.applications.deployment import sample_files
from fencepost.harness.tools.applications.deployment.addresses import Address, expanded_url, variable
from fencepost.harness.tools.applications.deployment.dependencies import FREE_PORT
from fencepost.harness.tools.applications.deployment.feeds import (
    MOST_PER_SECOND,
    WHOLE_SAMPLE,
    Endpoint,
    Feed,
    rate_in,
    read_feed,
)
from fencepost.harness.tools.applications.deployment.file_values import Convert, inside, read_keys
from fencepost.harness.tools.applications.deployment.http_requests import read_url
from fencepost.harness.tools.applications.deployment.templates import Template
from fencepost.harness.tools.applications.processes.command import VARIABLE
from fencepost.harness.tools.applications.processes.output_tail import secrets_of
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import read_duration

_METHODS = ("POST", "PUT", "PATCH", "DELETE", "GET")
_IN_RESPONSE = "response:"


def _rate(value: object) -> float:
    if (rate := rate_in(str(value))) is None:
        raise InputError(f"it must be the records per second, above 0 and at most {MOST_PER_SECOND:,}")
    return rate


def _template(value: object) -> Template:
    return Template(values.text(value))


def _method(value: object) -> str:
    if (method := values.text(value).upper()) not in _METHODS:
        raise InputError(f"it must be one of {', '.join(_METHODS)}")
    return method


def _url(value: object) -> Address:
    """Read a URL. `{port}` is parsed as port 1 and returned as port 0, for which each run chooses a free one."""
    text = expanded_url(values.word(value))
    address = read_url(text.replace(f":{FREE_PORT}", ":1", 1))
    Template(address.after)  # refuses unknown placeholders in the path and the query
    return replace(address, port=0) if f":{FREE_PORT}" in text else address


_OF_RECORDS: dict[str, Convert] = {"key": _template, "value": _template}
_OF_REQUESTS: dict[str, Convert] = {
    "url": _url,
    "method": _method,
    "body": _template,
    "id": _template,
    "service": values.word,
    "request-timeout": values.time,
}
FEED_KEYS: dict[str, Convert] = {
    "rate": _rate,
    "headers": values.pairs,
    "file": values.word,
    "command": values.shell_line,
    "repeat": values.flag,
    "unique": lambda value: tuple(values.words(value)),
    **_OF_RECORDS,
    **_OF_REQUESTS,
}


def read_feeds(given: object, folder: Path, outer: Collection[str]) -> tuple[Feed, ...]:
    """Read the tables, or texts as for `--feed`.

    outer: the keys that belong at the top of the file.
    """
    if not isinstance(given, dict):
        with inside("feed"):
            return tuple(map(read_feed, values.words(given)))
    feeds = []
    for name, table in values.topic_tables("feed", given, FEED_KEYS):
        with inside(f"feed.{name}"):
            _check_combination(keys := read_keys(table, FEED_KEYS, outer))
            feeds.append(_feed(name, keys, folder))
    return tuple(feeds)


def _check_combination(keys: Mapping[str, Any]) -> None:
    for key in keys:
        if key in _OF_RECORDS and "url" in keys:
            raise InputError(f"{key}: with url it sends requests, which have a body and an id; use those keys")
        if key in _OF_REQUESTS and "url" not in keys:
            raise InputError(f"{key}: it is for HTTP requests; add url, or remove it")
    if "file" in keys and "command" in keys:
        raise InputError("this feed has both file and command; remove one")


def _feed(name: str, keys: Mapping[str, Any], folder: Path) -> Feed:
    feed = Feed(name, key=keys.get("key"), repeats=keys.get("repeat", True), unique=keys.get("unique"))
    has_samples = "file" in keys or "command" in keys
    value = keys.get("value") or keys.get("body") or (WHOLE_SAMPLE if has_samples else feed.value)
    feed = replace(feed, per_second=keys.get("rate", feed.per_second), value=value)
    with inside("headers"):
        if "url" in keys:
            feed = replace(feed, endpoint=_endpoint(keys))
        elif "headers" in keys:
            feed = replace(feed, headers=tuple((name, Template(text)) for name, text in keys["headers"].items()))
    if not has_samples:
        if "unique" in keys or "repeat" in keys or any(template.fields for template in feed.templates):
            raise InputError("unique, repeat and ${.FIELD} need samples; add file or command")
        return feed
    feed = replace(feed, takes_records=keys.keys().isdisjoint({"value", "url"}))
    if "command" in keys:
        return replace(feed, command=ShellCommand("command", keys["command"], str(folder)))
    with inside(keys["file"]):
        text = values.read_text(path := folder / keys["file"], sample_files.MOST_BYTES, keeps_line_ends=True)
        return replace(feed, samples=sample_files.read_samples(text, path.suffix.lower(), feed.takes_records))


def _endpoint(keys: Mapping[str, Any]) -> Endpoint:
    headers, secrets = [], keys["url"].secrets
    for name, text in keys.get("headers", {}).items():
        if not re.fullmatch(r"[\w.-]+", name, re.ASCII):
            raise InputError("the name of a header has only letters, digits, '.', '_' and '-'")
        secrets += map(variable, VARIABLE.findall(text))
        secrets += [] if name.lower() in ("content-type", "accept") else secrets_of(name, text)
        # Fill in environment variables now, escaped so that their values are not taken for placeholders.
        headers.append((name, Template(VARIABLE.sub(lambda found: variable(found[1]).replace("${", "$${"), text))))
    method, own_id = keys.get("method", "POST"), keys.get("id", Template("${id}"))
    return Endpoint(
        address=keys["url"],
        method=method,
        has_body="body" in keys or method not in ("GET", "DELETE"),
        id=own_id.text.removeprefix(_IN_RESPONSE) if own_id.text.startswith(_IN_RESPONSE) else own_id,
        service=keys.get("service"),
        timeout_us=read_duration(keys.get("request-timeout", "10s")),
        headers=tuple(headers),
        secrets=tuple(secrets),
    )

"""Writes the lines of a `fencepost.toml`. Whatever comes from the user stays text."""

import json
import re
from collections.abc import Collection, Iterator

from fencepost.harness.tools.applications.deployment.config_file import COMPOSE_TOPICS
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.histories.text.escaping import printable

#: For a service that expects a supervisor.
RESTARTS = 10
ALLOW_HINT = ("# Without transactions, a crash can repeat work. To accept that:", '# allow = ["duplicates"]')


def comment(text: str) -> str:
    return f"# {printable(text)}"


def compose_topics_comment(topics: Collection[str]) -> list[str]:
    """Return the line that tells these topics from those that the user has declared; none without topics."""
    return [COMPOSE_TOPICS + printable(", ".join(topics))] if topics else []


def heading(*names: str) -> list[str]:
    """Return the start of a table, after an empty line."""
    return ["", f"[{'.'.join(map(_key, names))}]"]


def setting(key: str, value: object) -> str:
    return f"{_key(key)} = {_value(value)}"


def feed_table(feed: Feed, url: str | None, service: str | None = None) -> Iterator[str]:
    """Yield the table of a feed of records, or of requests to `url`."""
    yield from (*heading("feed", feed.topic), f"rate = {feed.per_second:g}  # per second")
    if url is not None:
        yield from (setting("url", url), *([setting("service", service)] if service else []))
    if feed.endpoint is not None and feed.endpoint.method != "POST":
        yield setting("method", feed.endpoint.method)
    if feed.key is not None:
        yield setting("key" if url is None else "id", feed.key.text)
    yield setting("value" if url is None else "body", feed.value.text)
    if url is None and feed.headers != Feed("").headers:
        yield setting("headers", {name: template.text for name, template in feed.headers})


def _key(name: str) -> str:
    return name if re.fullmatch(r"[\w-]+", name, re.ASCII) else _value(name)


def _value(value: object) -> str:
    """Return a value as TOML. JSON's texts, numbers and lists are valid there, except for one control character."""
    if isinstance(value, dict):
        return f"{{ {', '.join(setting(*pair) for pair in value.items())} }}"
    if isinstance(value, str) and '"' in value and "'" not in value and value.isprintable():
        return f"'{value}'"
    return json.dumps(value, ensure_ascii=False, default=str).replace("\x7f", "\\u007f")

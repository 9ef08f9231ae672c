"""What a user has given for an application, before it is checked: by options, in a file, in a marker or in Python."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class Arguments:
    """The arguments of `LiveCluster` and `exec` that are not about the cluster. None means "not given"."""

    command: str | Sequence[str] | None = None
    instances: int | None = None
    restarts: int | None = None
    grace_period: str | float | None = None
    setup: str | None = None
    topics: Iterable[str] | Mapping[str, int] | None = None
    topic_config: Mapping[str, object] | None = None
    server_properties: Path | str | None = None
    schema_registry: str | None = None
    dependencies: Mapping[str, str] | None = None
    feeds: Sequence[str] | None = None
    duration: str | float | None = None
    until_caught_up: bool | None = None
    timeout: str | float | None = None
    pipelines: Sequence[str] | None = None
    dead_letters: Sequence[str] | None = None
    key: str | Iterable[str] | Mapping[str, str] | None = None
    expect: str | None = None
    allow: Iterable[str] | None = None
    accept: Sequence[str] | None = None
    token_lifetime: str | float | None = None
    recover_within: str | float | None = None
    verify: str | None = None
    input_ids: str | None = None
    output_ids: str | None = None
    store: Path | str | None = None
    records: bool | None = None
    init: bool | None = None
    effects_per_input: Iterable[str] | Mapping[str, str] | None = None
    effects: Iterable[str] | Mapping[str, str] | None = None
    finds_effects: bool | None = None


def filled_from[T](kind: type[T], values: Mapping[str, Any]) -> T:
    """Return a dataclass with those of the values that are its fields, and not None."""
    names = {field.name for field in fields(kind)}  # type: ignore[arg-type]
    return kind(**{name: value for name, value in values.items() if name in names and value is not None})


def first_given[T](*values: T | None, default: T) -> T:
    """Return the first value that is not None. Unlike with `or`, a zero or an empty text is then checked."""
    return next((value for value in values if value is not None), default)

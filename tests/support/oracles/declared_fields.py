"""Compares recorded events with their declarations in `histories.vocabulary`."""

import re
from collections.abc import Iterable, Mapping, Sequence
from types import UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin, get_type_hints, is_typeddict

from fencepost.histories.event import Event
from fencepost.histories.vocabulary import Injected, ZnodeOperation
from fencepost.histories.vocabulary.declaration import Declared, KeyedObservation, Observation
from fencepost.nemesis.core.fields import FIELDS

_DIGIT = re.compile(r"\d")


def differences(events: Iterable[Event]) -> list[str]:
    """Return each way in which the events differ from their declarations, once."""
    examples = {_shape(event): event for event in events}.values()
    return sorted({f"{event.f}: {difference}" for event in examples for difference in _differences(event)})


def _shape(event: Event) -> tuple[object, ...]:
    """One event of each shape is compared, to save time. Words count, because a field may allow only some."""
    fields = event.value.items() if isinstance(event.value, dict) else ()
    shapes = [
        (name, one if type(one) is str and not _DIGIT.search(one) else (type(one), bool(one))) for name, one in fields
    ]
    return event.f, event.type, event.node is None, event.key is None, *shapes, *(event.epochs or ())


def _differences(event: Event) -> Iterable[str]:
    if not isinstance(event, Declared):
        yield "it is not declared"
        return
    if isinstance(event, Observation) and event.node is None:
        yield "it has no node"
    if isinstance(event, KeyedObservation) and event.key is None:
        yield "it has no key"
    value = {} if isinstance(event, ZnodeOperation) else event.value or {}
    for is_epoch, recorded in ((False, value), (True, event.epochs or {})):
        fields = {field.name: field for field in event.FIELDS.values() if field.is_epoch == is_epoch}
        for name in recorded.keys() - fields.keys() - (FIELDS.keys() if isinstance(event, Injected) else set()):
            yield f"{name} is not declared"
        for name, field in fields.items():
            if name not in recorded and not field.is_optional:
                yield f"{name} is missing"
            elif name in recorded and not _fits(recorded[name], field.type):
                yield f"{name} has another type: {recorded[name]!r:.40}"


def _fits(value: Any, annotation: Any) -> bool:
    origin, parts = get_origin(annotation), get_args(annotation)
    if is_typeddict(annotation):
        fields = get_type_hints(annotation)
        has_its_keys = annotation.__required_keys__ <= value.keys() <= fields.keys()
        return has_its_keys and all(_fits(value[name], fields[name]) for name in value)
    if origin is None:
        return annotation is Any or type(value) is annotation
    if origin is Literal:
        return value in parts
    if origin in (Union, UnionType, Annotated):
        return any(_fits(value, part) for part in parts if not isinstance(part, str))
    if origin in (Mapping, dict):
        return isinstance(value, dict) and all(_fits(item, parts[1]) for item in value.values())
    if not isinstance(value, list | tuple):
        return False
    if origin is Sequence:
        return all(_fits(item, parts[0]) for item in value)
    return len(value) == len(parts) and all(map(_fits, value, parts, strict=False))

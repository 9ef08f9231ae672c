"""The error that a `fail` fault gives a request, and the checks of such a fault's fields.

Such a fault answers a real client's request with an error of the user's choice. Each API declares the errors that Kafka
gives `before` a request has had its effect, and those that it can give `after`.
"""

from typing import Any

from fencepost.harness.wire.broker.api import Api, request_frames
from fencepost.harness.wire.codec.schemas import RESPONSE, Field, error_codes, schema
from fencepost.harness.wire.codec.writer import Values
from fencepost.histories.modes import Mode
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.nemesis.core.faults import Fault

#: Clients take this error for a success. Without the batch in the log, they would be blamed for its loss.
_ALREADY_WRITTEN = ("Produce", "DUPLICATE_SEQUENCE_NUMBER")


def is_applied(fault: Fault, api: Api) -> bool:
    """Return whether the request takes effect before its error. Unless the fault says, only if the error implies it."""
    if (api.title, fault.error) == _ALREADY_WRITTEN:
        return True
    is_only_after = fault.error in api.errors.after and fault.error not in api.errors.before
    return is_only_after if fault.applied is None else fault.applied


def wrong_field(fault: Fault, mode: Mode) -> str | None:
    """Return the problem if a fault names a request or an error that does not exist, or that do not go together."""
    apis = {frame.api.title: frame.api for frame in request_frames(mode).values()}
    if fault.request is not None and fault.request not in apis:
        return f"request: there is no {fault.request!r:.60}; {did_you_mean(fault.request, apis)}"
    if fault.sticky and (fault.request != "Produce" or fault.applied or fault.delay_us):
        return "sticky: only an error of Produce can stay with a record, without applied or a delay; take it out"
    if fault.request is None or fault.error is None:
        return None
    if not error_codes().get(fault.error):
        known = [name for name, code in error_codes().items() if name and code]
        hint = did_you_mean(fault.error.upper(), known)
        hint = hint if hint.startswith("did") else "use its name in Kafka's protocol, such as NOT_LEADER_OR_FOLLOWER"
        return f"error: there is no {fault.error!r:.60}; {hint}"
    after = apis[fault.request].errors.after
    if fault.applied and fault.error not in after and (fault.request, fault.error) != _ALREADY_WRITTEN:
        hint = f"use {' or '.join(after)}" if after else "take it out"
        return f"applied: Kafka does not answer {fault.error} when {fault.request} has had its effect; {hint}"
    return None


def with_error(api: Api, version: int, values: Values, error: str) -> Values | None:
    """Return a response whose outermost error fields have the error; None if it has none that is free."""
    failed = _failed(schema(api.name, version, RESPONSE).fields, values, error)
    return None if failed == values else failed


def _failed(fields: tuple[Field, ...], values: Values, error: str) -> Values:
    """Set `error_code` at this level and empty its lists; or, if the schema has none here, in each nested item."""
    failed: dict[str, Any] = dict(values)
    lists = [field for field in fields if field.is_array and field.fields and values.get(field.name)]
    if not any(field.name == "error_code" for field in fields):
        failed |= {field.name: [_failed(field.fields, value, error) for value in values[field.name]] for field in lists}
    elif values.get("error_code") is None:
        failed |= {"error_code": error, **{field.name: () for field in lists}}
    return failed

"""The requests of share groups (KIP-932) and of Streams groups (KIP-1071), which the model does not have.

A client sends only what ApiVersions offers, so its need would go unnoticed. These requests are therefore offered for
every release, and answered like by a broker on which the feature is off. A run that has one is never VALID.

The model is the simulated Kafka. `@api` registers a handler for a request's key, and a `Call` is one such request. A
gap is a sentence that says why the verdict is UNKNOWN.
"""

from collections.abc import Collection

from fencepost.harness.wire.broker.api import APIS, api
from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.codec.writer import Values
from fencepost.model.protocol import errors

_SHARE, _STREAMS = "share groups", "Streams groups"
#: key -> the feature of that request
FEATURES = dict.fromkeys((76, 77, 78, 79, 90, 91, 92), _SHARE) | dict.fromkeys((88, 89), _STREAMS)
_ADVICE = {
    _SHARE: "leave that part of the application out of the test",
    _STREAMS: "set group.protocol=classic for the test",
}


def missing_features(used: Collection[str]) -> dict[str, str]:
    """Return the gap for each of these features that clients have asked for.

    used: their requests, such as `share_fetch`.
    """
    gaps: dict[str, str] = {}
    for key, feature in FEATURES.items():
        if APIS[key].name in used:
            why = f"a client needs {feature} (it sent {APIS[key].title}), which Fencepost neither simulates nor checks"
            gaps.setdefault(feature, f"{why}; {_ADVICE[feature]}")
    return gaps


@api(76, "ShareGroupHeartbeat", versions=(1, 1), records=[])
@api(78, "ShareFetch", versions=(1, 2), records=[])
@api(79, "ShareAcknowledge", versions=(1, 2), records=[])
@api(88, "StreamsGroupHeartbeat", versions=(0, 0), records=[])
@api(91, "AlterShareGroupOffsets", versions=(0, 0), records=[])
@api(92, "DeleteShareGroupOffsets", versions=(0, 0), records=[])
def handle(call: Call) -> None:
    """Refuse the request."""
    call.respond(**_refusal(call))


@api(77, "ShareGroupDescribe", versions=(1, 1), records=[])
@api(89, "StreamsGroupDescribe", versions=(0, 0), records=[])
@api(90, "DescribeShareGroupOffsets", versions=(0, 1), records=[])
def handle_describe(call: Call) -> None:
    """Refuse each group."""
    groups = call.request.get("group_ids") or [group.group_id for group in call.request.get("groups", ())]
    call.respond(groups=[{"group_id": group, **_refusal(call)} for group in groups])


def _refusal(call: Call) -> Values:
    message = f"Fencepost does not simulate {FEATURES[call.frame.api.key]}."
    return {"error_code": errors.UNSUPPORTED_VERSION, "error_message": message}

"""The requests of Streams groups (KIP-1071), which the model lacks, and of share groups in a release without them.

A client sends only what ApiVersions offers, so its need would go unnoticed. These requests are therefore offered for
every release, and answered like by a broker on which the feature is off. A run that has one is never VALID.
Only whole Kafka serves the Streams groups of a program.

The model is the simulated Kafka. `@api` registers a handler for a request's key, and a `Call` is one such request. A
gap is a sentence that says why the verdict is UNKNOWN.
"""

from collections.abc import Callable, Collection, Iterator
from functools import wraps
from itertools import chain

from fencepost.harness.wire.broker.api import APIS, Described, Sent, api
from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.harness.wire.requests.classic_groups import joining
from fencepost.harness.wire.requests.consumer_groups import MEMBER_RECORDS
from fencepost.model.broker.server import BrokerServer
from fencepost.model.broker.share.apis import ShareApis
from fencepost.model.protocol import errors

_SHARE, STREAMS_GROUPS = "share groups", "Streams groups"
#: key -> the feature of that request
FEATURES = dict.fromkeys((76, 77, 78, 79, 90, 91, 92), _SHARE) | dict.fromkeys((88, 89), STREAMS_GROUPS)
_ADVICE = {
    _SHARE: "Fencepost checks only on simulated brokers of Kafka 4.1 or later; use those, with --kafka-version 4.2",
    STREAMS_GROUPS: "Fencepost checks only with --virtual-time; use that, or set group.protocol=classic for the test",
}


def missing_features(used: Collection[str], has_share_groups: bool) -> dict[str, str]:
    """Return a message for each of these features that clients have asked for.

    used: their requests, such as `share_fetch`.
    """
    gaps: dict[str, str] = {}
    for key, feature in FEATURES.items():
        if APIS[key].name in used and not (feature == _SHARE and has_share_groups):
            gaps.setdefault(feature, f"a client needs {feature} (it sent {APIS[key].title}), which {_ADVICE[feature]}")
    return gaps


def source_topics(request: Message) -> dict[str, list[str]]:
    """Return the topics that each subtopology reads, if this heartbeat of a Streams group has the topology."""
    if request.topology is None:
        return {}
    return {
        part.subtopology_id: [*part.source_topics, *(topic.name for topic in part.repartition_source_topics)]
        for part in request.topology.subtopologies
    }


def _joins(request: Message, _: SharedContext) -> Iterator[Described]:
    if request.member_epoch == 0:
        yield joining(request, dict.fromkeys(chain.from_iterable(source_topics(request).values())), None)


@api(88, "StreamsGroupHeartbeat", versions=(0, 0), records=[Sent("app-join", _joins), *MEMBER_RECORDS])
def handle(call: Call) -> None:
    """Refuse the request."""
    call.respond(**_refusal(call))


@api(89, "StreamsGroupDescribe", versions=(0, 0), records=[])
def handle_describe(call: Call) -> None:
    """Refuse each group."""
    groups = call.request.get("group_ids") or [group.group_id for group in call.request.get("groups", ())]
    call.respond(groups=[{"group_id": group, **_refusal(call)} for group in groups])


def needs_share_groups(handler: Callable[[Call], None]) -> Callable[[Call], None]:
    """Make a handler refuse its request in a release without share groups."""

    @wraps(handler)
    def checked(call: Call) -> None:
        refuse = handle_describe if "Describe" in call.frame.api.title else handle
        (handler if call.context.release.has_share_groups else refuse)(call)

    return checked


def share_apis(call: Call) -> ShareApis:
    """Return the broker's component for share groups. The release must have them."""
    assert isinstance(call.broker, BrokerServer)
    return call.broker.share


def _refusal(call: Call) -> Values:
    message = f"This simulated cluster has no {FEATURES[call.frame.api.key]}."
    return {"error_code": errors.UNSUPPORTED_VERSION, "error_message": message}

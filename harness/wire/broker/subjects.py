"""Finds what a request is about, so that a fault can choose it: its topics, its groups, or its purpose.

For example, a fault for `Produce:orders` hits only the Produce requests that have the subject `orders`. `title` is the
API's name, and `request.get` reads a field that only some versions have. `context.name_in` gives a topic's name also if
the request has only its id. `wanted` has all partitions of a fetch, with those that its session implies.
"""

from fencepost.harness.wire.broker.fetch_sessions import Place
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.harness.wire.codec.reader import Message


def subjects_of(title: str, request: Message, context: SharedContext) -> list[str]:
    """Return what a request is about: its topics, its groups or its purpose.

    A transactional id does not count, because it differs from instance to instance.
    """
    match title:
        case "Produce":
            names = [context.name_in(topic) for topic in request.topic_data]
        case "Fetch":
            names = [topic_of_place(place, context) for place in request.wanted]
        case "ListOffsets" | "OffsetForLeaderEpoch":
            names = [topic.get("topic") or context.name_in(topic) for topic in request.topics]
        case "AddPartitionsToTxn":
            names = [topic.name for topic in request.v3_and_below_topics]
        case "OffsetFetch":
            names = [group.group_id for group in request.get("groups", (request,))]
        case "FindCoordinator" if request.get("key_type"):
            names = ["transaction"]
        case "FindCoordinator":
            names = request.get("coordinator_keys", [request.get("key")])
        case "EndTxn":
            names = ["commit" if request.committed else "abort"]
        case _:
            names = [request.get("group_id")]
    return list(dict.fromkeys(filter(None, names)))


def topic_of_place(place: Place, context: SharedContext) -> str:
    """Return the name of the topic of a partition in a fetch, or "" if no client was given its id."""
    return context.name_in(Message(name=place.topic, topic_id=place.topic_id))

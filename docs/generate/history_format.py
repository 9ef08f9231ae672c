"""Generates `history-format.md`."""

import re

from docs.generate.markdown import page, table
from fencepost.histories.history import FORMAT
from fencepost.histories.vocabulary import ENSEMBLE_OPERATIONS, FAULT_EVENTS, OBSERVATIONS, OPERATIONS

_EVENT_FIELDS = {
    "index": ("whole number", "always"), "time_us": ("whole number", "always"), "type": ("text", "always"),
    "f": ("text", "always"), "process": ("whole number", "client operations"),
    "node": ("whole number", "observations, faults"), "key": ("text", "where it is about something"),
    "value": ("anything", "where there is something to say"),
    "error": ("text", "where something failed or was refused"),
    "epochs": ("object of whole numbers", "where epochs matter"),
}


_HEADER_FIELDS = [
    ("`format`", "the number of this format"),
    ("`mode`, `seed`, `profile`", "as in the spec"),
    ("`controllers`, `brokers`, `voters`, `clients`, `zookeepers`", "node ids"),
    ("`timing`", "every time-out of the configuration, in microseconds"),
    ("`properties`", "the whole configuration under Kafka's names, in Kafka's units"),
    ("`topic_config`", "the properties that topics were given"),
    ("`observations`", "the names of the observations that the history may hold; a checker without its inputs does "
     "not apply"),
    ("`consumer_config`", "ZooKeeper mode: the properties of consumers before Kafka 0.9, and whether they are used"),
    ("`times_divided_by`", "where the times of the user's own cluster were shortened: by how much. `properties` and "
     "`timing` have the shortened ones"),
    ("`producer_properties`", "`acks`, where the user configured the producers"),
    ("`excuses`", "whether losses that Kafka as configured can have are excused"),
    ("`recovery_us`", "what recovery may wait for, and how long each takes at most: connections, quorum, brokers, "
     "replicas, groups, clients. Without it nothing is demanded during the faults"),
    ("`api_timeout_us`", "how long a client waits for an answer to a read before it gives up"),
    ("`scheduled_faults`", "how many faults the schedule has; a run in which none was injected is not valid"),
    ("`requested_faults`", "the places in the schedule of the faults without which the run is not valid"),
    ("`asked`", "the kinds of fault that somebody asked for; left out where nobody did"),
    ("`beyond`", "the kinds of fault that may destroy what the protocol promises to keep; left out where none is"),
]


def render() -> str:
    """The page about the history's format, field by field."""
    from fencepost.histories.event import Event

    words = _field_words(Event.__doc__ or "")
    rows = [(f"`{name}`", kind, when, words[name]) for name, (kind, when) in _EVENT_FIELDS.items()]
    observations = [
        (f"`{name}`", key, value, epochs, says) for name, (key, value, epochs, says) in OBSERVATIONS.items()]
    return page(
        "The history's format",
        "`history.jsonl` is JSON Lines: one JSON object a line, ASCII, names sorted, no blanks. "
        f"This is format {FORMAT}, which [later versions read](compatibility.md). A field that has nothing to say is "
        "left out.",
        "## The lines",
        "1. The first line is the header: `{\"header\": {...}}`.\n"
        "2. Then comes one line an event, in the order in which they happened.\n"
        "3. The last line is `{\"end\": {\"events\": n, \"digest\": \"...\"}}`. The digest is the SHA-256 of the "
        "events' lines, each with its newline. A history without this line is "
        "unfinished: its writer was killed, or the file was cut.",
        "## The header",
        table(("field", "meaning"), _HEADER_FIELDS),
        "## An event",
        table(("field", "JSON", "there", "meaning"), rows),
        "The types are `invoke`, `ok`, `fail` and `info` for operations of clients (`info`: nobody knows whether it "
        "took effect, and the process id is never used again), `fault` for the nemesis and `observe` for facts about "
        "the cluster.",
        "## Operations of clients",
        table(("`f`", "what invocation and completion carry"),
               [(f"`{name}`", says) for name, says in OPERATIONS.items()]),
        "A history whose mode is `zookeeper` has those of ZooKeeper's own clients. Their key is the znode. `ok` "
        "carries the `session` in `epochs`, and where ZooKeeper tells them the znode's `version`, the `zxid` of its "
        "last change, and its `owner`, a session or 0.",
        table(("`f`", "meaning"), [(f"`{name}`", says) for name, says in ENSEMBLE_OPERATIONS.items()]),
        "## Faults",
        table(("event", "meaning"), list(FAULT_EVENTS.items())),
        "## Observations",
        "Offsets that end a range are exclusive.",
        table(("`f`", "`key`", "`value`", "`epochs`", "meaning"), observations),
    )


def _field_words(docstring: str) -> dict[str, str]:
    """name -> description, from the `name: words` lines of a docstring."""
    words: dict[str, str] = {}
    name = ""
    for line in docstring.splitlines():
        match = re.match(r"    (\w+): (.*)", line)
        if match:
            name = match[1]
            words[name] = match[2]
        elif name and line.strip():
            words[name] += " " + line.strip()
    return words

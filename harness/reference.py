"""The generated pages of `docs/reference`: what the code says about itself, so that the documentation cannot be wrong.

`python -m fencepost.harness.reference docs/reference` writes them; with `--check` it only says which are not current.
"""

import inspect
import pkgutil
import re
import sys
from collections.abc import Callable, Iterable, Sequence
from dataclasses import fields
from importlib import import_module
from pathlib import Path
from types import ModuleType

from fencepost import checkers
from fencepost.checkers import beyond as judged_beyond
from fencepost.checkers.anomaly_models import ANOMALY_MODELS
from fencepost.checkers.linearizability import models as objects
from fencepost.checkers.their_names import THEIRS
from fencepost.checkers.verdict import Findings
from fencepost.harness import schedule_file
from fencepost.histories import formats, pairing
from fencepost.histories.history import FORMAT
from fencepost.histories.vocabulary import ENSEMBLE_OPERATIONS, FAULT_EVENTS, OBSERVATIONS, OPERATIONS
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.configuration.known import TOPIC_PROPERTIES
from fencepost.model.configuration.modelled import (
    ClientConfig,
    KafkaConfig,
    OldConsumerConfig,
    ZooKeeperConfig,
    field_text,
)
from fencepost.nemesis import beyond, faults, points, targets
from fencepost.nemesis.fields import FIELDS
from fencepost.nemesis.kinds import KINDS, Kind
from fencepost.nemesis.modes import MODE_WORDS
from fencepost.nemesis.points import POINTS
from fencepost.nemesis.storylines import Storyline

_NOTE = "<!-- Written by `make docs` from the code; changes here are overwritten. -->"

#: Event's field -> (JSON type, when it is there). The words are those of Event's docstring.
_EVENT_FIELDS = {
    "index": ("whole number", "always"), "time_us": ("whole number", "always"), "type": ("text", "always"),
    "f": ("text", "always"), "process": ("whole number", "client operations"),
    "node": ("whole number", "observations, faults"), "key": ("text", "where it is about something"),
    "value": ("anything", "where there is something to say"),
    "error": ("text", "where something failed or was refused"),
    "epochs": ("object of whole numbers", "where epochs matter"),
}


def history_format() -> str:
    """The page about the history's format, field by field."""
    from fencepost.histories.event import Event

    words = _field_words(Event.__doc__ or "")
    rows = [(f"`{name}`", kind, when, words[name]) for name, (kind, when) in _EVENT_FIELDS.items()]
    observations = [
        (f"`{name}`", key, value, epochs, says) for name, (key, value, epochs, says) in OBSERVATIONS.items()]
    return _page(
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
        _table(("field", "meaning"), _HEADER_FIELDS),
        "## An event",
        _table(("field", "JSON", "there", "meaning"), rows),
        "The types are `invoke`, `ok`, `fail` and `info` for operations of clients (`info`: nobody knows whether it "
        "took effect, and the process id is never used again), `fault` for the nemesis and `observe` for facts about "
        "the cluster.",
        "## Operations of clients",
        _table(("`f`", "what invocation and completion carry"),
               [(f"`{name}`", says) for name, says in OPERATIONS.items()]),
        "A history whose mode is `zookeeper` has those of ZooKeeper's own clients. Their key is the znode. `ok` "
        "carries the `session` in `epochs`, and where ZooKeeper tells them the znode's `version`, the `zxid` of its "
        "last change, and its `owner`, a session or 0.",
        _table(("`f`", "meaning"), [(f"`{name}`", says) for name, says in ENSEMBLE_OPERATIONS.items()]),
        "## Faults",
        _table(("event", "meaning"), list(FAULT_EVENTS.items())),
        "## Observations",
        "Offsets that end a range are exclusive.",
        _table(("`f`", "`key`", "`value`", "`epochs`", "meaning"), observations),
    )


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


_CONFIGS = (
    ("Brokers and controllers", KafkaConfig), ("Clients", ClientConfig),
    ("Consumers before Kafka 0.9", OldConsumerConfig), ("ZooKeeper", ZooKeeperConfig))


def configuration() -> str:
    """The page about the properties that the model uses."""
    sections: list[str] = []
    for title, config in _CONFIGS:
        rows = []
        for item in fields(config):
            name = item.metadata["property"]
            rows.append((
                f"`{name}`", f"`{field_text(item, item.default)}`",
                f"`{field_text(item, item.metadata['campaign'])}`"))
        sections += [f"## {title}", _table(("property", "`kafka-defaults`", "`campaign`"), rows)]
    return _page(
        "Properties that the model uses",
        "Names, units and defaults are Kafka's. Names that begin with `fencepost.` are constants of Kafka's code that "
        "it gives no name to, or a behaviour that differs between versions. Every other name in a file is accepted and "
        "listed as not modelled. [Try your own configuration](../how-to/own-configuration.md) tells how to give files.",
        "`campaign` is Fencepost's own cluster; its replication gives way where there are fewer brokers. A cluster by "
        "your own files has the values under `kafka-defaults` where a file says nothing, and [all times are a "
        "tenth](../how-to/own-configuration.md), but for `metadata.max.idle.interval.ms`.",
        *sections,
        "## Topics",
        "`--topic-config` takes " + ", ".join(f"`{name}`" for name in TOPIC_PROPERTIES) + "; Kafka's other topic "
        "properties are accepted and listed as not modelled.",
        "## Where consumers keep their offsets",
        "`--consumer-property` takes the properties of consumers before Kafka 0.9 (above), in ZooKeeper mode only. "
        "`offsets.storage=zookeeper` keeps offsets, and groups with them, in ZooKeeper; `dual.commit.enabled=true` "
        "keeps groups in ZooKeeper and offsets in both. The default, `offsets.storage=kafka` alone, is today's "
        "consumer. (Up to 0.8.2 the default was `zookeeper`, and `kafka` came with dual commit.) What each promises: "
        "[Where consumers keep their offsets](../explanation/where-offsets-are-kept.md).",
    )


def bugs() -> str:
    """The page about the known bugs."""
    rows = [
        (f"`{bug.bug_id}`", bug.mode, bug.what_went_wrong, _names(bug.rules), _names(bug.also), bug.source)
        for bug in all_bugs().values()]
    return _page(
        "Known bugs", "`--bug ID` switches one on. One of the rules in the fourth column must catch it: `campaign "
        "--until-failure` goes on until one does. Those in the fifth it breaks on its way. `fencepost bugs show ID` "
        "tells more: the versions, the least that triggers it, what mended it, and the guard that it removes. "
        "`fencepost bugs replay ID` shows it in a minimal run, and `--without` what happens without the bug.",
        _table(("id", "mode", "what went wrong", "caught by", "breaks, too", "source"), rows))


def _names(rules: tuple[str, ...]) -> str:
    return ", ".join(f"`{rule}`" for rule in rules)


def schedules() -> str:
    """The page about faults and their targets, from the modules and classes that define them."""
    tables = []
    for plane in dict.fromkeys(kind.plane for kind in KINDS.values()):
        rows = [_kind_row(kind) for kind in KINDS.values() if kind.plane == plane]
        tables += [f"### {plane.capitalize()}", _table(("kind", "fields", "what happens", "real event"), rows)]
    used = {name for kind in KINDS.values() for name in (*kind.needs, *kind.may)}
    rows = [(f"`{name}`", FIELDS[name].allowed, FIELDS[name].meaning) for name in FIELDS if name in used]
    return _page(
        "Schedules",
        "A schedule is a JSON list of faults, in the form in which `spec.json` stores it. `--schedule FILE` takes a "
        "list, or an object with the list as `faults`, such as a whole `spec.json`. `fencepost faults` prints the "
        "names below.",
        "```json\n[{\"kind\": \"pause\", \"at_us\": 3000000, \"duration_us\": 9000000, "
        "\"target\": {\"role\": \"active-controller\"}}]\n```",
        _body(schedule_file.__doc__),
        "## Faults", _body(faults.__doc__),
        "## Kinds",
        "Fields in brackets may be left out. Kinds of one mode only are refused in the other, as are its roles and "
        "points.",
        *tables,
        "## Beyond what is promised", _body(beyond.__doc__),
        _table(("what happens",), [(_told(story),) for story in dict.fromkeys(beyond.STORIES)]),
        _body(judged_beyond.__doc__),
        "The rules of `ALWAYS` are " + _names(tuple(name for names in judged_beyond.ALWAYS.values() for name in names))
        + ".",
        "## Fields", "Besides those that every fault has:", _table(("field", "what may stand there", "meaning"), rows),
        "## Points", _body(points.__doc__),
        _table(("point", "what the node has just done", "mode", "passed"), [
            (f"`{name}`", point.meaning, _mode_words(point.modes), point.often) for name, point in POINTS.items()]),
        "## Targets", _body(targets.__doc__))


def _told(story: Storyline) -> str:
    """What a storyline says of itself, in one line."""
    return " ".join(inspect.cleandoc(story.__doc__ or "").split())


def _kind_row(kind: Kind) -> tuple[str, ...]:
    """One kind's line, from its docstring and the fields that it takes."""
    happens, stands, event = inspect.cleandoc(type(kind).__doc__ or "").partition("Stands for:")
    assert stands, f"the docstring of {kind.name} says which real event it stands for"
    takes = [*(["target"] if kind.has_target else []), *kind.needs]
    fields_ = ", ".join([*(f"`{name}`" for name in takes), *(f"[`{name}`]" for name in kind.may)])
    mode = f" ({_mode_words(kind.modes)} mode only)" if len(kind.modes) == 1 else ""
    return f"`{kind.name}`", fields_, happens + mode, event.strip().rstrip(".")


def _mode_words(modes: Sequence[str]) -> str:
    return " or ".join(MODE_WORDS[mode] for mode in modes)


def rules() -> str:
    """The page about the rules, from the modules that check them."""
    sections: list[str] = []
    for room in _packages_and_modules(checkers):
        modules = [module for module in _packages_and_modules(room) if _has_checker(module)]
        if modules:
            sections.append(f"## {_last_name(room)}\n\n{(room.__doc__ or '').strip()}")
        for module in modules:
            title = (module.__doc__ or "").partition("\n")[0]
            sections.append(f"### {_last_name(module)}\n\n{title}\n\n{_body(module.__doc__)}")
    return _page(
        "Rules", "Each checker is a module of `fencepost.checkers`, in the package of what it judges; these are their "
        "own words. A rule's name is what a violation is reported under.", *sections)


def _packages_and_modules(package: ModuleType) -> list[ModuleType]:
    """What a package contains, by name; nothing for a plain module."""
    names = sorted(info.name for info in pkgutil.iter_modules(getattr(package, "__path__", [])))
    return [import_module(f"{package.__name__}.{name}") for name in names]


def _last_name(module: ModuleType) -> str:
    return module.__name__.rpartition(".")[2]


def _has_checker(module: ModuleType) -> bool:
    """Whether a module defines a checker, and not only puts those of others together."""
    return any(
        isinstance(thing, type) and issubclass(thing, Findings) and thing.__module__ == module.__name__ and thing.name
        for thing in vars(module).values())


def anomalies() -> str:
    """The page about the anomalies that `fencepost check` can report, from the functions that find them."""
    sections: list[str] = []
    for name, model in ANOMALY_MODELS.items():
        sections += [f"## {name}", f"`--model {name}`: {model.description}."]
        if model.functions:
            sections.append(model.functions.words())
        if model.options:
            sections.append(_table(("option", "meaning"), [
                ("`--initial`" if option == "initial" else f"`--option {option}`", says)
                for option, says in model.options.items()]))
        sections += [f"### {kind}\n\n{words}" for kind, words in model.kinds.items()]
    return _page(
        "Anomalies",
        "Each entry defines an anomaly, shows a small history that has it, and says how indeterminate "
        "operations (`info`) count. The operations of an example overlap; in those of logs, "
        "and of variants called process and realtime, they follow each other, but for those said to be open all the "
        "time. Anomalies that the contract in question permits are reported as allowed and do not decide the "
        "verdict.", *sections)


def models() -> str:
    """The page about the objects that linearizability is judged by, from their modules."""
    rows = [(f"`{kind.name}`", kind.summary, kind.initial or "always empty") for kind in objects.MODELS.values()]
    sections = []
    for module in dict.fromkeys(kind.make.__module__ for kind in objects.MODELS.values()):
        words = import_module(module).__doc__ or ""
        names = ", ".join(kind.name for kind in objects.MODELS.values() if kind.make.__module__ == module)
        sections.append(f"## {names}\n\n{words.strip()}")
    return _page(
        "Models", "`fencepost check FILE --model NAME` asks whether the history is linearizable with respect to one of "
        "these objects, each key on its own. Anomalies and the contracts that ask less are on "
        "[a page of their own](anomalies.md); [a model of your own](../how-to/own-model.md) takes ten lines.",
        _table(("name", "the object", "`--initial`"), rows), "## Names of other tools",
        "What users of other checkers know, and what judges the same history here. `--model` takes their names too, "
        "where they mean nothing else here. That is all that Knossos' models, Jepsen's `jepsen.tests` and "
        "`jepsen.checker`, elle-cli and Maelstrom's workloads judge histories by.",
        _table(("tool", "name there", "`--model`", "difference"), [
            (theirs.tool, f"`{theirs.name}`", f"`{theirs.ours}`" if theirs.ours else "none", theirs.remark)
            for theirs in THEIRS]), *sections)


def history_formats() -> str:
    """The page about the formats of others' histories, from the modules that read them."""
    titles = {
        "formats.edn_history": "EDN", "formats.edn": "EDN's values", "formats.json_lines": "JSON Lines",
        "formats.json_keywords": "Keywords in JSON", "formats.intervals": "Intervals",
        "formats.outputs": "Outputs of intervals", "formats.log_lines": "Log lines",
        "formats.run_history": "Runs of Fencepost", "formats.in_order": "Converted histories",
        "names": "Other names", "unread": "Fields that are not read", "completions": "Completions",
        "invocations": "Histories without invocations"}
    sections = [import_module(f"fencepost.histories.{name}").__doc__ or "" for name in titles]
    return _page(
        "Formats of histories", _body(formats.__doc__).partition("    >>>")[0].strip(),
        *(f"## {title}\n\n{words.strip()}" for title, words in zip(titles.values(), sections, strict=True)),
        f"## Operations from lines\n\n{(pairing.__doc__ or '').strip()}")


PAGES: dict[str, Callable[[], str]] = {
    "history-format.md": history_format, "configuration.md": configuration, "rules.md": rules, "bugs.md": bugs,
    "schedules.md": schedules, "anomalies.md": anomalies, "models.md": models, "formats.md": history_formats,
}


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


def _body(docstring: str | None) -> str:
    """A module's docstring without its first line."""
    return (docstring or "").partition("\n")[2].strip()


def _page(title: str, *parts: str) -> str:
    return "\n\n".join([f"# {title}", _NOTE, *parts]) + "\n"


def _table(heads: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [heads, ["---"] * len(heads), *rows]
    return "\n".join(
        "| " + " | ".join(" ".join(str(cell).split()).replace("|", "\\|") for cell in line) + " |" for line in lines)


def stale_pages(directory: Path) -> list[Path]:
    """The pages that are not what the code says."""
    return [
        directory / name for name, render in PAGES.items()
        if not (directory / name).is_file() or (directory / name).read_text(encoding="utf-8") != render()]


def main(arguments: Sequence[str]) -> int:
    """Write or check the pages; the exit code."""
    check = "--check" in arguments
    directory = Path(next(argument for argument in arguments if argument != "--check"))
    if check:
        stale = stale_pages(directory)
        for path in stale:
            print(f"{path} is not what the code says; run `make docs`", file=sys.stderr)
        return 1 if stale else 0
    directory.mkdir(parents=True, exist_ok=True)
    for name, render in PAGES.items():
        (directory / name).write_text(render(), encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

"""Writes a stored failure as Markdown for Kafka's issue tracker.

The reader has neither the store nor the user's files. So the report has the run's spec, and no secret or local path.
Whatever comes from the run is escaped or in a code block, so it cannot become markup.
"""

import functools
import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path, PurePath
from typing import Any

from fencepost.checkers.suite.registry import find_rule
from fencepost.harness.results.analysis.flaw_lines import flaw_lines
from fencepost.harness.results.analysis.sentences import plain_message
from fencepost.harness.results.report.writing import CheckedRun
from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest
from fencepost.harness.results.runs.header_rows import header_rows
from fencepost.harness.results.runs.replay import stored_spec
from fencepost.harness.results.violations.order import lowest_first, rules
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.command_secrets import secrets_in_command
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.spec.generated_cluster import GENERATED
from fencepost.harness.spec.run_spec import RunSpec, has_short_timeouts
from fencepost.histories.errors import InputError
from fencepost.histories.store import HISTORY, SPEC, read_json, run_file
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.escaping import printable
from fencepost.histories.text.plurals import count
from fencepost.histories.text.secret_names import is_secret_name
from fencepost.model.configuration.known import LOG_DIRECTORIES, modelled_fields
from fencepost.model.configuration.modelled import field_text

#: JIRA takes 32,767 characters in a description, and the rest of the report needs some of them.
_LONGEST_SPEC = 20_000
#: A path from the root, a home folder or a drive. The name of a folder may have a space.
_ABSOLUTE_PATH = re.compile(
    r"(?:(?<![\w./)\]*<>-])(?:~?/(?=[\w.])|[A-Z]:\\)|(?<=file:)/+)"
    r"(?:[^\s\"',;:)\]/\\]+(?: [\w.-]+)?[/\\]+)*[^\s\"',;:)\]]*"
)
#: These look like paths too: Kafka's znodes, and Java's form of an address.
_NOT_LOCAL = re.compile(
    r"/(?:admin|brokers|cluster|config|consumers|controller|controller_epoch|feature|isr_change_notification"
    r"|latest_producer_id_block|log_dir_event_notification|migration|zookeeper|\d+(?:\.\d+){3})(?![\w-])"
)
#: In these fields of a spec, the name of a setting does not stand before its value.
_ABOUT_SETTINGS = ("sources", "withheld", "may_decide")
_PATH, _SECRET = "<path>", "***"
_MARKUP = re.compile(r"([\\`*_\[\]<>#|!{}&~])")


def bug_report(run: CheckedRun) -> str:
    """Return the report of a run's leading violation. Raises InputError if Kafka has broken no rule in the run."""
    report = run.report
    if report.application is not None:
        raise InputError(f"{run.directory}: this run tested a program, and not Kafka; send its report.html")
    if not report.violations:
        raise InputError(f"{run.directory}: this run broke no rule, so there is nothing to report; give an INVALID run")
    # Real servers in real time have no spec that repeats their run.
    spec = stored_spec(run.directory) if run.header.has_virtual_clock else None
    violations = lowest_first(report.violations)
    first = violations[0]
    cluster = report.run.cluster if report.run else None
    release = cluster.release if cluster and cluster.release else run.header.release
    writer = _Writer(run)
    writer.heading(f"Kafka {release}: {first.rule} is violated" + (f" on {first.key}" if first.key else ""), level=1)
    writer.paragraph(plain_message(first.message))
    if others := [rule for rule in rules(violations) if rule != first.rule]:
        writer.paragraph(f"The run also breaks {joined(others)}.")
    for line in flaw_lines(violations):
        writer.paragraph(f"In Fencepost's catalogue: {line}.")
    writer.heading("Expected")
    writer.paragraph(_expectation(first, spec))
    writer.heading("Release and cluster")
    about = [row for row in header_rows(cluster) if row.label not in ("config", "unusual")]
    writer.bullets([*(f"{row.label.capitalize()}: {line}" for row in about for line in row.lines), *_limits(run, spec)])
    writer.heading("Settings that differ from Kafka's defaults")
    writer.block(list(_settings(run, spec)) or ["# none"], "properties")
    writer.heading("Steps")
    writer.block(list(_steps(first)) or ["The history shows no step that led to the violation."])
    writer.heading("Log lines")
    writer.block(
        _log_lines(first) or ["No log line concerns the violation." if run.header.target else "The model has no logs."]
    )
    writer.heading("How to repeat it")
    _add_repetition(writer, run, spec)
    return "\n\n".join(writer.parts) + "\n"


def _expectation(violation: ReportedViolation, spec: RunSpec | None) -> str:
    own = {rule.name: rule for rule in spec.user_rules} if spec else {}
    rule = own.get(violation.rule) or find_rule(violation.rule, violation.checker or None)
    return f"The rule {violation.rule} holds." if rule is None else rule.statement.replace("`", "")


def _limits(run: CheckedRun, spec: RunSpec | None) -> Iterator[str]:
    """Yield what a reader must know to weigh the failure."""
    report = run.report
    if run.header.target is None:
        yield "The failure was seen in a model of Kafka. This run does not show that real servers have it."
    if report.plugins or report.kafka_code:
        yield "Kafka's code or its model was changed for this run."
    if spec is None:
        yield "The run was not shrunk."
        return
    if not spec.excuses:
        yield "The run counts a loss that Kafka permits by design as a violation too (--strict)."
    size = f"{count(len(spec.schedule), 'fault')} and {count(len(spec.operations), 'client operation')}"
    if report.shrunk_from is None:
        yield f"The run was not shrunk, so it may not need all of its {size}."
    else:
        yield f"The run was shrunk to {size}" + (", until the time limit." if report.is_partly_shrunk else ".")
    if has_short_timeouts(spec):
        yield "It may need short timeouts: it used those below, and has not been repeated with Kafka's defaults."
    elif isinstance(cluster := report.run and report.run.cluster, ClusterUnderTest):
        yield f"It needs no shortened timeouts: it used {cluster.timeouts.replace('your', 'the configured')}."


def _settings(run: CheckedRun, spec: RunSpec | None) -> Iterator[str]:
    header, known = run.header, modelled_fields()
    of_brokers = {
        name: value
        for name, value in {**header.properties, **(spec.further.servers if spec else {})}.items()
        if name not in known or value != field_text(known[name], known[name].default)
    }
    if (directories := int(of_brokers.get(LOG_DIRECTORIES, 1))) > 1:
        of_brokers["log.dirs"] = ",".join([_PATH] * directories)
    scopes = {"brokers and controllers": of_brokers, "topics": header.topic_config}
    if spec is not None:
        further = spec.further
        scopes |= {
            "topics": {**spec.topic_config, **further.topics},
            **{
                f"node {node}": {name: value or "" for name, value in own.items()}
                for node, own in further.of_nodes.items()
            },
            "ZooKeeper": {**spec.zookeeper_properties, **further.zookeeper},
            "producers": {**spec.producer_properties, **further.producers},
            "consumers": {**spec.consumer_config, **spec.consumer_properties, **further.consumers},
        }
    for scope, settings in scopes.items():
        of_kafka = {name: value for name, value in _public(settings).items() if not name.startswith("fencepost.")}
        if of_kafka:
            yield f"# {scope}"
            yield from (f"{name}={value}" for name, value in sorted(of_kafka.items()))


def _public(settings: Mapping[str, str]) -> dict[str, str]:
    return {
        name: _SECRET if is_secret_name(name) else _PATH if value.startswith("/") else value
        for name, value in settings.items()
    }


def _steps(violation: ReportedViolation) -> Iterator[str]:
    yield from violation.because or ()
    for number, step in enumerate(violation.explanation.steps, 1):
        yield f"{number}. {step.words}"
        yield from (f"   {remark}" for remark in step.remarks)


def _log_lines(violation: ReportedViolation) -> list[str]:
    frequent, near = violation.explanation.frequent_lines, violation.explanation.log_lines
    return [
        *(f"[{seconds(line.time_us)}] {line.who}, {count(line.times, 'time')}: {line.text}" for line in frequent),
        *(f"[{seconds(line.time_us)}] {line.who}, near step {line.step}: {line.text}" for line in near),
    ]


def _add_repetition(writer: _Writer, run: CheckedRun, spec: RunSpec | None) -> None:
    version = run.report.written_by.fencepost if run.report.written_by else None
    tool = f"Fencepost {version}" if version else "Fencepost"
    if spec is None:
        writer.paragraph(f"A run in real time does not repeat. With {tool}, this checks its attached history again:")
        writer.block([f"fencepost check {HISTORY}"], "sh")
        return
    options = " --real-kafka" if spec.abilities.has_real_servers else ""
    options += "".join(" --plugin PLUGIN.py" for _ in spec.plugins)
    options += " --kafka-code KAFKA_DIRECTORY" if spec.kafka_code else ""
    text = _portable_spec(run.directory, writer.cleaned)
    writer.paragraph(f"The run is deterministic. With {tool}, save the JSON below as {SPEC}, and run:")
    writer.block([f"fencepost run{options} --schedule {SPEC}"], "sh")
    if len(text) > _LONGEST_SPEC:
        writer.paragraph("This JSON is too long for a description in JIRA, so it belongs in an attachment.")
    writer.clean_block(text, "json")


def _portable_spec(run_directory: Path, cleaned: Callable[[str], str]) -> str:
    """Return the spec with a line for each field, and without secrets or the folders of the user's files."""
    data = read_json(run_file(run_directory, SPEC))
    if "sources" in data:
        data["sources"] = {
            name: source if source == GENERATED else PurePath(source).name for name, source in data["sources"].items()
        }
    data = _cleaned_data(data, functools.cache(cleaned))
    lines = (f" {json.dumps(name)}: {json.dumps(value, separators=(',', ':'))}" for name, value in data.items())
    return "{\n" + ",\n".join(lines) + "\n}"


def _cleaned_data(data: Any, cleaned: Callable[[str], str], field: str = "") -> Any:
    """Clean each text by itself, so that the JSON stays a spec that can be run."""
    if isinstance(data, dict):
        return {
            name: _SECRET
            if isinstance(value, str) and is_secret_name(name) and field not in _ABOUT_SETTINGS
            else _cleaned_data(value, cleaned, name)
            for name, value in data.items()
        }
    if isinstance(data, list):
        return [_cleaned_data(item, cleaned) for item in data]
    return cleaned(data) if isinstance(data, str) else data


class _Writer:
    """Collects the parts of the Markdown, and takes secrets and local paths out of each."""

    def __init__(self, run: CheckedRun) -> None:
        self.parts: list[str] = []
        #: The znodes that the clients of a ZooKeeper ensemble have used.
        self._znodes = {event.key for event in run.events if isinstance(event.key, str) and event.key.startswith("/")}

    def heading(self, text: str, level: int = 2) -> None:
        self.parts.append(f"{'#' * level} {self._prose(text)}")

    def paragraph(self, text: str) -> None:
        self.parts.append(self._prose(text))

    def bullets(self, lines: Sequence[str]) -> None:
        self.parts.append("\n".join(f"- {self._prose(line)}" for line in lines))

    def block(self, lines: Sequence[str], language: str = "text") -> None:
        self.clean_block("\n".join(map(self.cleaned, lines)), language)

    def clean_block(self, text: str, language: str) -> None:
        """Add a block that has no secret or local path."""
        fence = "`" * max([3, *(len(ticks) + 1 for ticks in re.findall("`+", text))])
        self.parts.append(f"{fence}{language}\n{text}\n{fence}")

    def _prose(self, text: str) -> str:
        return _MARKUP.sub(r"\\\1", self.cleaned(text))

    def cleaned(self, text: str) -> str:
        """Return the text without its secrets and local paths."""
        for secret in filter(None, secrets_in_command([text], {})):
            text = text.replace(secret, _SECRET)
        return printable(_ABSOLUTE_PATH.sub(self._unless_local, text))

    def _unless_local(self, path: re.Match[str]) -> str:
        is_znode = path[0].partition(" ")[0].rstrip(".") in self._znodes
        return path[0] if is_znode or _NOT_LOCAL.match(path[0]) else _PATH

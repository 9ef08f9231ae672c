"""The output of `fencepost advise`: text, Markdown for a ticket, or JSON.

An `Answer` holds the result of `advise` with what the user gave. By default it is printed as one screen. The full text
and the Markdown are made from the same `Section`s.
"""

from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

from fencepost.harness.cli.options import (
    typed_command,
)
from fencepost.harness.options.cluster_files.described.facts import NotApplied
from fencepost.harness.options.cluster_files.described.placement import weak_lines
from fencepost.harness.options.planning import RunOptions
from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest
from fencepost.harness.results.terminal import output
from fencepost.harness.results.terminal.junit import JunitCase
from fencepost.harness.runtime.text.fault_words import scheduled_fault_words
from fencepost.harness.runtime.text.plain import say
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.runtime.text.program import runnable
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.tools.advice.answer.data import advice_data
from fencepost.harness.tools.advice.answer.screen import WIDTH, Surroundings, screen
from fencepost.harness.tools.advice.answer.summary import Summary, summary_of
from fencepost.harness.tools.advice.assessing.assessment import Advice
from fencepost.harness.tools.advice.cluster.flaws import exposures
from fencepost.harness.tools.advice.failures.stalls import Stalls
from fencepost.harness.tools.advice.fixes.remedies import Remedies
from fencepost.harness.tools.advice.planned.migration_progress import MigrationProgress
from fencepost.harness.tools.advice.results.rows import ROWS
from fencepost.harness.tools.advice.results.table import verdict_of
from fencepost.harness.tools.advice.wording import words
from fencepost.harness.tools.advice.wording.consumers import consumer_lines, retention_line
from fencepost.harness.tools.advice.wording.fact_words import fact_lines, fact_notes
from fencepost.harness.tools.advice.wording.stall_words import stall_data, stall_lines
from fencepost.harness.tools.advice.wording.words import Section
from fencepost.histories.text.plurals import count
from fencepost.model.configuration.checked import (
    AboutDefaultReplicas,
    EphemeralStorage,
    NoEffect,
    TooFewBrokersForGroups,
)
from fencepost.model.configuration.cluster.unmodelled import UNMODELLED, Reach
from fencepost.model.configuration.key_settings import OWN_PRODUCERS

#: Below this width the names of the rows have no room beside their outcomes.
_NARROWEST = 66


@dataclass(frozen=True, slots=True)
class Answer:
    """Everything that `advise` prints: the results, the proposed changes, and the input that they rest on.

    advice: the results of the simulations: a table of rows for each group of topics, and one shrunk run with a loss.
    asked: the user's options and files. Its `may_decide` has settings that are not simulated but may matter.
    cluster: the simulated configuration, for printing. Its `surprises` are remarks, and their classes tell their kinds.
    remedies: the proposed changes as edits of the user's files, and as a reassignment of partitions.
    times: the factor by which the simulation shortened the cluster's times.
    stalls: how long an open transaction or a rebalance stops consumers; None if that was not measured.
    migration: set if the files have a migration enabled.
    """

    advice: Advice
    asked: RunOptions
    cluster: ClusterUnderTest
    times: int
    remedies: Remedies
    stalls: Stalls | None = None
    migration: MigrationProgress | None = None

    @property
    def without_effect(self) -> list[str]:
        """The remarks on settings that do not do what the files say."""
        return [line for line in (*self.asked.notes, *self.cluster.surprises) if isinstance(line, NoEffect)]

    @property
    def summary(self) -> Summary:
        """The headline and the recommended changes."""
        of_lines = [remark for remark in self.without_effect if remark in self.asked.notes]
        others = [*self.without_effect[len(of_lines) :], *(self.migration.obstacles if self.migration else ())]
        summary = summary_of(self.advice, of_lines, self.remedies, others, self.times)
        if self.migration is None:
            return summary
        warning = f"a migration to KRaft is in progress; --migration checks its step {self.migration.next_step}"
        return replace(summary, warnings=(warning, *summary.warnings))

    def first_sections(self) -> list[Section]:
        """Return the headline with the needed changes, and the gates."""
        summary = self.summary
        lines = [(f"{number}.", text) for number, text in enumerate(summary.needed, 1)]
        lines[:0] = [("", summary.still_lost)] if summary.still_lost else []
        lines += [("warning", text) for text in summary.warnings]
        edits = [("", edit.words) for edit in self.remedies.patch.edits]
        places = [Section("Where to make the changes", lines=edits)] if edits else []
        steps = [(f"{position}.", f"{step.text} ({step.flaw})") for position, step in enumerate(self.remedies.order, 1)]
        order = [Section("The safe order of the changes", lines=steps)] if steps else []
        example, left_out = self.advice.example, self.advice.left_out
        lines += [("left out", ", ".join(left_out))] if left_out else []
        lines += [("gates", example.gap)] if example and example.gap and self.advice.plan.gated else []
        first = [Section(example.sentence)] if example else []
        return [*first, Section(summary.headline, lines=lines), *order, *places, *words.gates_section(self.advice)]

    @property
    def directory(self) -> Path | None:
        """Where the shrunk run is stored."""
        return None if self.advice.shrunk is None else self.advice.shrunk.result.run_directory

    def sections(self) -> list[Section]:
        """Return the sections after the configuration, except the minimal failure."""
        advice, weak = self.advice, weak_lines(self.asked.weak_partitions)
        partitions = Section(
            "Partitions that are less safe than their topic's settings suggest", lines=[("", line) for line in weak]
        )
        sections = [section for group in advice.groups for section in words.group_sections(group, self.times, advice)]
        sections += [partitions] if weak else []
        if advice.deployment.facts:
            sections.append(Section("The facts that the rows rest on", lines=fact_lines(advice.deployment)))
        sections.append(words.retention_section(advice, retention_line(advice)))
        consumers = consumer_lines(advice, self.asked.auto_offset_reset)
        sections.append(Section("When a consumer group loses its position", lines=consumers))
        if self.stalls is not None:
            sections.append(Section("How long consumers stall", lines=stall_lines(self.stalls, advice.release)))
        return [*sections, words.flaws_section(advice)]

    def minimal_failure(self) -> str | None:
        """Describe the shrunk run in one sentence."""
        shrunk = self.advice.shrunk
        if shrunk is None:
            return None
        schedule = shrunk.result.spec.schedule
        faults = joined(scheduled_fault_words(fault, schedule) for fault in schedule)
        return (
            f"{count(shrunk.after.faults, 'fault')} and {count(shrunk.after.operations, 'operation')} are enough "
            f"for a loss: {faults}"
        )


def as_shown(answer: Answer) -> ClusterUnderTest:
    """Remove from the printed configuration what does not apply to the tables.

    The tables use the user's own seconds, the default producers are listed as an assumption, and given topics have
    their own replication factors.
    """
    cluster, topics = answer.cluster, answer.asked.topics
    if not cluster.is_own:  # the user has configured nothing
        return cluster
    has_new_topics = any(group.subject.has_new_topics for group in answer.advice.groups)
    needs_default_factor = has_new_topics or not all(topic.replicas for topic in topics)
    unused = [] if needs_default_factor else ["default.replication.factor"]
    return replace(
        cluster,
        times_divided_by=1,
        settings=tuple(
            setting for setting in cluster.settings if setting.name not in unused and setting.source != OWN_PRODUCERS
        ),
        surprises=tuple(line for line in cluster.surprises if not (unused and isinstance(line, AboutDefaultReplicas))),
    )


def print_screen(answer: Answer) -> None:
    """Print the default answer. It is wrapped in a pipe too, because its table is."""
    page = Printer()
    cluster = as_shown(answer)
    advice = answer.advice
    # Of the settings that are not simulated, only those that affect no row become notes.
    harmless = {name: does for name, does in answer.asked.may_decide.items() if UNMODELLED[name].reach is Reach.NOTHING}
    remarks = (*cluster.surprises, *answer.asked._replace(may_decide=harmless).warnings, *answer.asked.notes)
    # Remarks of these kinds are among the numbered changes already.
    notes = [
        line
        for line in remarks
        if not isinstance(line, NoEffect | NotApplied | EphemeralStorage | TooFewBrokersForGroups)
    ]
    notes[:0] = fact_notes(advice.deployment)
    release = f"Kafka {advice.release.name}{'' if advice.release.source else ' (assumed; see --kafka-version)'}"
    replay = None if answer.directory is None else runnable(output.replay_line(str(answer.directory)))
    around = Surroundings(f"{release}, repaired, {cluster.nodes}", notes, replay, answer.times)
    for line in screen(advice, answer.summary, around, max(page.width or WIDTH, _NARROWEST)):
        if line.is_command:
            page.command("", line.text)
        else:
            page.line(
                (line.text, f"{'bold ' if line.is_heading else ''}{output.COLOURS.get(str(line.verdict), '')}".strip())
            )


def print_text(answer: Answer) -> None:
    """Print the whole answer as text."""
    page = Printer()
    print_sections(page, answer.first_sections(), is_first=True)
    page.line()
    output.print_cluster(as_shown(answer), answer.asked.warnings)
    output.print_detail(page, "assumed", words.assumptions(answer.advice))
    print_sections(page, answer.sections())
    minimal = answer.minimal_failure()
    if minimal is not None:
        page.line()
        page.line(minimal, hang=2)
    if answer.directory is not None:
        output.print_replay_lines(page, output.replay_line(str(answer.directory)), explains=True)
        output.print_report_line(page, answer.directory)


def print_sections(page: Printer, sections: Sequence[Section], is_first: bool = False) -> None:
    """Print sections as text, with an empty line before each but the first of the output."""
    for number, section in enumerate(sections):
        if number or not is_first:
            page.line()
        if section.answer:
            page.line((section.heading, "bold"), "  ", (section.answer, output.COLOURS[str(section.verdict)]))
        elif section.heading:
            page.line((section.heading, "bold"), hang=2)
        if section.rows:
            page.table(words.HEADS, section.rows)
        for label, text in section.lines:
            if label:
                page.listed(label, [text], 2)
            else:
                page.line(f"  {text}", hang=4)


def print_markdown(answer: Answer) -> None:
    """Print the answer as Markdown."""
    asked, cluster = answer.asked, as_shown(answer)
    given = [
        *cluster.lines(),
        *cluster.surprises,
        *asked.warnings,
        *asked.notes,
        *(f"assumed: {line}" for line in words.assumptions(answer.advice)),
    ]
    lines = [
        *markdown_lines(answer.first_sections())[1:],
        "",
        *(f"> {escaped(line)}  " for line in given),
        *markdown_lines(answer.sections()),
    ]
    minimal, report = answer.minimal_failure(), output.report_file(answer.directory)
    if minimal is not None:
        lines += ["", escaped(minimal)]
    if answer.directory is not None:
        lines += ["", f"    {output.replay_line(str(answer.directory))}"]
    if report is not None:
        lines += ["", f"Report: {escaped(str(report))}"]
    say(*lines)


def markdown_lines(sections: Sequence[Section]) -> list[str]:
    """Return sections as Markdown, with an empty line before each."""
    lines: list[str] = []
    for section in sections:
        if section.heading:
            lines += ["", f"**{escaped(section.heading)}** {section.answer}".rstrip()]
        if section.rows:
            table = [
                (*words.HEADS, "what happens"),
                ("---",) * (len(words.HEADS) + 1),
                *((*row, ROWS[row[0]].failure) for row in section.rows),
            ]
            lines += ["", *(f"| {' | '.join(map(escaped, row))} |" for row in table)]
        if section.lines:
            lines.append("")
        for label, text in section.lines:
            indent = "  " if label.startswith(" ") else ""
            heading = f"**{escaped(label.strip())}** " if label else ""
            lines.append(f"{indent}- {heading}{escaped(text)}")
    return lines


def escaped(text: str) -> str:
    """Escape text for Markdown, so that names keep their underscores and asterisks."""
    return "".join(f"\\{letter}" if letter in "\\`*_<>[]|" else letter for letter in text)


def to_data(answer: Answer) -> dict[str, Any]:
    """Return the object that `--json` prints."""
    advice, asked, directory = answer.advice, answer.asked, answer.directory
    report, summary = output.report_file(directory), answer.summary
    return {
        "risk": summary.risk,
        "headline": summary.headline,
        "needed": summary.needed,
        "optional": summary.optional,
        "warnings": summary.warnings,
        "order": [{"flaw": step.flaw, "text": step.text} for step in answer.remedies.order],
        "edits": [edit.to_data() for edit in answer.remedies.patch.edits],
        "reassignment": answer.remedies.reassignment.to_data(),
        "without_effect": answer.without_effect,
        **advice_data(advice, answer.times),
        "judged": answer.cluster.to_data(),
        "may_decide": asked.may_decide,
        "shrunk": None
        if advice.shrunk is None
        else {
            **advice.shrunk.to_data(),
            "faults": advice.shrunk.result.spec.faults,
            "replay": None if directory is None else output.replay_line(str(directory)),
            "report": None if report is None else str(report),
        },
        "release": advice.release.name,
        "assumed": [*words.assumptions(advice), *asked.notes],
        "flaws": [flaw._asdict() for flaw in exposures(advice.release, [group.subject for group in advice.groups])],
        "consumers": dict(consumer_lines(advice, asked.auto_offset_reset)),
        "stalls": None if answer.stalls is None else stall_data(answer.stalls),
        "weak_partitions": [asdict(weak) for weak in asked.weak_partitions],
    }


def junit_cases(answer: Answer) -> Iterator[JunitCase]:
    """Yield a case for each row that decides the exit code: those of the gates, or else all."""
    advice, plan = answer.advice, answer.advice.plan
    table, again = advice.table, f"replay: {typed_command()}"
    replay = answer.directory and output.replay_line(str(answer.directory))
    minimal = [f"minimal failure of the mildest loss: {replay}"] if replay else []
    for name in plan.must_survive if plan.gated else table:
        lost = f"{name}: acknowledged records or committed offsets are lost"
        message = lost if table[name].loss else next(iter(table[name].evidence.reasons), "")
        yield JunitCase(f"survives {name}", verdict_of(table, [name]), message, (message, again, *minimal))
    for name in plan.must_stay_writable:
        verdict, stopped = verdict_of(table, (), [name]), f"{name}: writes do not resume without a repair"
        message = stopped if verdict == "invalid" else next(iter(table[name].doubts_about_downtime), "")
        yield JunitCase(f"stays writable in {name}", verdict, message, (message, again))

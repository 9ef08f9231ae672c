"""`advise --patch` and `--reassignment`: a file for another tool on standard output, and the rest on standard error.

The answer of `advise` has the needed changes twice. An edit is a change of one setting, which may have to be made by
hand. The splices are the pieces of text to replace in the user's files, and give the diff. A slot is the place in a
file where a new setting can go.
"""

import json
import textwrap
from pathlib import Path

import click

from fencepost.harness.cli.commands.advise.output import Answer
from fencepost.harness.options.cluster_files.described.slots import lines_slot
from fencepost.harness.options.cluster_files.reading.forms import Form, recognize
from fencepost.harness.options.configuration_files import Configuration
from fencepost.harness.runtime.text.name_lists import some
from fencepost.harness.runtime.text.plain import say
from fencepost.harness.tools.advice.answer.screen import WIDTH
from fencepost.harness.tools.advice.fixes.patch.diff import root_of, unified_diff
from fencepost.harness.tools.advice.fixes.patch.setting_edits import Given
from fencepost.histories.text.plurals import count


def given_input(configuration: Configuration, producer_file: Path | None) -> Given:
    """Return the user's input that a patch can edit. A producer's file takes new lines only if it is not Spring's."""
    file = recognize(producer_file) if producer_file is not None and producer_file.is_file() else None
    return Given(
        configuration.description,
        settings=(*configuration.cluster.given.items.values(), *configuration.topics.items.values()),
        producer=configuration.producers.items,
        producer_slot=lines_slot(file.properties) if file and file.form is not Form.SPRING else None,
    )


def print_patch(answer: Answer) -> None:
    """Print the diff of the needed changes, and say what it leaves to the user."""
    patch, summary = answer.remedies.patch, answer.summary
    click.echo(unified_diff(patch.splices), nl=False)
    _tell(summary.headline)
    if patch.splices:
        root = root_of(patch.splices)
        where = "" if root == Path.cwd().resolve() else f" in {root}"
        _tell(f"The patch changes {count(len(patch.splices), 'file')}; use `git apply`{where}.")
    else:
        _tell("The patch is empty.")
    for text in summary.warnings:
        _tell(f"Warning: {text}.")
    for text in summary.besides_settings:
        _tell(f"Not in the patch: {text}.")
    by_hand: dict[tuple[str, str], list[str]] = {}
    for edit in patch.edits:
        if edit.by_hand:
            by_hand.setdefault((edit.origin, edit.by_hand), []).extend(edit.lines)
    for (origin, how), lines in by_hand.items():
        _tell(f"Not in the patch{f' ({origin})' if origin else ''}: {how}:")
        say(*(f"    {line}" for line in lines), err=True)


def print_reassignment(answer: Answer) -> None:
    """Print the input of kafka-reassign-partitions, and say which partitions it leaves out."""
    plan = answer.remedies.reassignment
    if plan.moves:
        moves = ",\n".join(f"  {json.dumps(move._asdict())}" for move in plan.moves)
        click.echo(f'{{"version": 1, "partitions": [\n{moves}\n]}}')
        _tell(
            f"The plan moves {count(len(plan.moves), 'partition')}; give it to kafka-reassign-partitions with "
            "--reassignment-json-file, --execute and a --throttle."
        )
    elif not plan.is_needed:
        _tell("No proposed change needs a reassignment.")
    elif not any(topic.placement for topic in answer.asked.topics):
        _tell("No plan: add the output of kafka-topics --describe with --cluster-file, or use --bootstrap-server.")
        return
    else:
        _tell("The plan is empty.")
    for reason, names in plan.left_out.items():
        _tell(f"Not in the plan: {some(names)}: {reason}.")


def _tell(text: str) -> None:
    say(*textwrap.wrap(text, WIDTH, subsequent_indent="  ", break_on_hyphens=False, break_long_words=False), err=True)

"""The user's commands that look at effects outside Kafka: `--verify`, `--output-ids` and `--input-ids`.

`--verify` passes or fails by its exit code. The other two print one id on each line, which stand for one side of a
pipeline, such as the rows of a table. A command that could not even run says nothing about the application. So that is
a gap, and never a violation. The results go into the `course`, the harness's record of this run.
"""

import os
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import partial

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.application.deployment.course import Course, Verification
from fencepost.harness.application.processes.command import placeholders_in
from fencepost.harness.application.processes.output_tail import last_lines
from fencepost.harness.runtime.shell import TAIL_BYTES, Finished, ShellCommand
from fencepost.histories.text import flags
from fencepost.histories.text.plurals import count

_MOST_ID_BYTES = 256 << 20
#: A shell reports signal N as 128 + N.
_SIGNAL_CODES = range(129, 160)
#: What interpreters and launchers print if the user's program never ran. Their exit codes are those of a failed check.
_NEVER_RAN = re.compile(
    "|".join(
        (
            r"^\S*(?:python|pypy)\S*: (?:can't open file|No module named|Error while finding module)",
            r"^ModuleNotFoundError: ",
            r'\A  File ".*\n(?:.*\n){0,3}(?:Syntax|Indentation|Tab)Error: ',
            r"^ERROR: file or directory not found",
            r"^Error: (?:Unable to access jarfile|Could not find or load main class|Invalid or corrupt jarfile)",
            r"^Error(?: \[\w+\])?: Cannot find (?:module|package)",
            r"^npm (?:ERR!|error) Missing script",
            r"^stat \S+\.go: no such file",
            r"^make: \*\*\* No rule to make target",
            r"^ruby: No such file .*\(LoadError\)",
            r"^\S*sh: (?:\d+: |line \d+: )?(?:cd: |[Cc]an(?:'t|not) open |.*: (?:command )?not found$)",
        )
    ),
    re.MULTILINE,
)


@dataclass(frozen=True, slots=True)
class CheckingCommands:
    """The commands that were given.

    limit_s: how long each may run.
    variables: further ones for them.
    """

    verify: ShellCommand | None
    input_ids: ShellCommand | None
    output_ids: ShellCommand | None
    limit_s: float
    variables: Mapping[str, str] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return any((self.verify, self.input_ids, self.output_ids))

    def run_before(self, course: Course, servers: str) -> None:
        """Note the input ids, because a relay may delete its rows. The application may yet have to create the table.

        Output ids that are there already would hide a skipped record, or look like a repeated one.
        """
        if self.output_ids is not None:
            course.output_ids_now = partial(self._ids_if_any, self.output_ids, servers)
            if ids := course.output_ids_now():
                course.has_old_output = True
                early = f"{flags.OUTPUT_IDS} printed {count(len(ids), 'line')} before the application had started"
                advice = f"let {flags.SETUP} empty the database, and print no header"
                course.gaps.append(Gap(GapKind.NOT_CHECKED, f"{early}; {advice}"))
        if self.input_ids is not None:
            finished = self._run(self.input_ids, servers)
            course.input_ids = None if _why_no_ids(finished) else _ids(finished.stdout)
            course.input_ids_now = partial(self._ids_if_any, self.input_ids, servers)
            course.held_ids = course.input_ids or ()

    def run_after(self, course: Course, servers: str) -> None:
        """Put the results into `course`. A command without a result is a gap, never a violation."""
        if self.input_ids is not None:
            earlier, later = course.input_ids or [], self._read_ids(self.input_ids, course, servers)
            course.input_ids = None if later is None else list(dict.fromkeys([*earlier, *later]))
            course.held_ids = later or ()
        if self.output_ids is not None:
            course.output_ids = self._read_ids(self.output_ids, course, servers)
        if self.verify is not None:
            finished = self._run(self.verify, servers)
            if why := _why_no_result(finished):
                _note_failure(course, self.verify, why, finished.stdout)
            else:
                course.verification = Verification(finished.code or 0, last_lines(finished.stdout))

    def _ids_if_any(self, command: ShellCommand, servers: str) -> list[str]:
        finished = self._run(command, servers)
        return [] if _why_no_ids(finished) else _ids(finished.stdout)

    def _read_ids(self, command: ShellCommand, course: Course, servers: str) -> list[str] | None:
        finished = self._run(command, servers)
        if why := _why_no_ids(finished):
            _note_failure(course, command, why, finished.stderr)
            return None
        return _ids(finished.stdout)

    def _run(self, command: ShellCommand, servers: str) -> Finished:
        is_check, variables = command is self.verify, {**self.variables, "KAFKA_BOOTSTRAP_SERVERS": servers}
        return command.run(
            placeholders_in(variables),
            self.limit_s,
            environment={**os.environ, **variables},
            keep_bytes=TAIL_BYTES if is_check else _MOST_ID_BYTES,
            merges_output=is_check,
        )


def _why_no_result(finished: Finished) -> str | None:
    code = finished.code
    if finished.no_result or code is None:
        return finished.no_result
    if code < 0 or code in _SIGNAL_CODES:
        return f"was ended by signal {abs(code) % 128}"
    # The code can be 0 if the program was the first of a pipe.
    return "could not be started" if _NEVER_RAN.search(finished.stderr or finished.stdout) else None


def _why_no_ids(finished: Finished) -> str | None:
    if finished.is_truncated:
        return f"printed more than {_MOST_ID_BYTES >> 20} MiB"
    if why := _why_no_result(finished) or (f"exited with code {finished.code}" if finished.code else None):
        return why
    # In a pipe, only the last program decides the code.
    return "printed an error and no id" if finished.stderr.strip() and not finished.stdout.strip() else None


def _ids(text: str) -> list[str]:
    return [one for line in text.removeprefix("\ufeff").split("\n") if (one := line.strip())]


def _note_failure(course: Course, command: ShellCommand, why: str, output: str) -> None:
    said = "".join(f" (its last line: {line.strip()})" for line in last_lines(output)[-1:])
    course.note_failures([f"{command.option}: the command {why}{said}"])

"""The user's commands that look at effects outside Kafka: `--verify`, `--output-ids` and `--input-ids`.

`--verify` passes or fails by its exit code. The other two print one id on each line, which stand for one side of a
pipeline, such as the rows of a table. A command that could not even run says nothing about the application. So that is
a gap, and never a violation.
"""

import os
import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.runtime.shell import TAIL_BYTES, Finished, ShellCommand
from fencepost.harness.tools.applications.deployment.description import Expectations
from fencepost.harness.tools.applications.deployment.diagnostics import Diagnostics
from fencepost.harness.tools.applications.deployment.run_records import CheckRecord, Verification
from fencepost.harness.tools.applications.processes.command import placeholders_in
from fencepost.harness.tools.applications.processes.output_tail import last_lines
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


class CheckingCommands:
    """Runs `--verify`, `--input-ids` and `--output-ids`, and keeps their results. It is false if none was given.

    limit_s: how long each may run.
    variables: further ones for their environment.
    """

    def __init__(
        self, expected: Expectations, limit_s: float, variables: Mapping[str, str], diagnostics: Diagnostics
    ) -> None:
        self._verify = expected.verify
        self._input_ids = expected.input_ids
        self._output_ids = expected.output_ids
        self._limit_s = limit_s
        self._variables = variables
        self._diagnostics = diagnostics
        self.record = CheckRecord()
        #: After `run_before`, these run a command again and return its lines; none if it fails.
        self.input_ids_now: Callable[[], list[str]] | None = None
        self.output_ids_now: Callable[[], list[str]] | None = None

    def __bool__(self) -> bool:
        return any((self._verify, self._input_ids, self._output_ids))

    def run_before(self, servers: str) -> None:
        """Run `--input-ids` and `--output-ids` before the application starts.

        A command may fail here, because its table may not exist yet.
        """
        if self._output_ids is not None:
            self.output_ids_now = partial(self._ids_if_any, self._output_ids, servers)
            # An old output would hide a skipped record, or look like a repeated one.
            if ids := self.output_ids_now():
                self.record = replace(self.record, has_old_output=True)
                early = f"{flags.OUTPUT_IDS} printed {count(len(ids), 'line')} before the application had started"
                advice = f"let {flags.SETUP} empty the database, and print no header"
                self._diagnostics.add_gaps(Gap(GapKind.NOT_CHECKED, f"{early}; {advice}"))
        if self._input_ids is not None:
            self.input_ids_now = partial(self._ids_if_any, self._input_ids, servers)
            # A relay may delete the rows that it has sent, so the end is too late to read them.
            finished = self._run(self._input_ids, servers)
            input_ids = None if _why_no_ids(finished) else _ids(finished.stdout)
            self.record = replace(self.record, input_ids=input_ids, held_ids=input_ids or ())

    def run_after(self, servers: str) -> None:
        """Run the user's checking commands after the application has ended.

        A command that cannot be run makes the verdict UNKNOWN, never INVALID.
        """
        if self._input_ids is not None:
            earlier, later = self.record.input_ids or [], self._read_ids(self._input_ids, servers)
            input_ids = None if later is None else list(dict.fromkeys([*earlier, *later]))
            self.record = replace(self.record, input_ids=input_ids, held_ids=later or ())
        if self._output_ids is not None:
            self.record = replace(self.record, output_ids=self._read_ids(self._output_ids, servers))
        if self._verify is not None:
            finished = self._run(self._verify, servers)
            if why := _why_no_result(finished):
                self._note_failure(self._verify, why, finished.stdout)
            else:
                verification = Verification(finished.code or 0, last_lines(finished.stdout))
                self.record = replace(self.record, verification=verification)

    def skip_after(self) -> None:
        """Forget the input ids of an unfinished run, so that no output is demanded for them."""
        self.record = replace(self.record, input_ids=None)

    def _note_failure(self, command: ShellCommand, why: str, output: str) -> None:
        last_line = "".join(f" (its last line: {line.strip()})" for line in last_lines(output)[-1:])
        self._diagnostics.add_failures([f"{command.option}: the command {why}{last_line}"])

    def _ids_if_any(self, command: ShellCommand, servers: str) -> list[str]:
        finished = self._run(command, servers)
        return [] if _why_no_ids(finished) else _ids(finished.stdout)

    def _read_ids(self, command: ShellCommand, servers: str) -> list[str] | None:
        finished = self._run(command, servers)
        if why := _why_no_ids(finished):
            self._note_failure(command, why, finished.stderr)
            return None
        return _ids(finished.stdout)

    def _run(self, command: ShellCommand, servers: str) -> Finished:
        is_check, variables = command is self._verify, {**self._variables, "KAFKA_BOOTSTRAP_SERVERS": servers}
        return command.run(
            placeholders_in(variables),
            self._limit_s,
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
    return [record_id for line in text.removeprefix("\ufeff").split("\n") if (record_id := line.strip())]

"""Reads the debugger's commands from a terminal or a pipe."""

import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

import click
from prompt_toolkit import PromptSession
from prompt_toolkit.auto_suggest import AutoSuggestFromHistory
from prompt_toolkit.completion import CompleteEvent, Completer, Completion
from prompt_toolkit.document import Document
from prompt_toolkit.history import FileHistory, History, InMemoryHistory

from fencepost.harness.results.debugger.session import Session
from fencepost.harness.runtime.text.plain import say
from fencepost.histories.errors import EXIT_BAD_ARGUMENTS, EXIT_VALID, FencepostError

#: The prefixes of the commands that an empty line repeats: `next` and `back`.
_REPEATED = ("n", "b")


def run_session(session: Session) -> int:
    """Execute commands from standard input until it ends or the user quits. Return the exit code."""
    if sys.stdin.isatty() and sys.stdout.isatty():
        run_interactive(session)
        return EXIT_VALID
    return run_piped(session, sys.stdin)


def run_piped(session: Session, lines: Iterable[str]) -> int:
    """Execute each line. Report invalid ones on stderr, and return the exit code for bad arguments if there was one."""
    code = EXIT_VALID
    for number, line in enumerate(lines, 1):
        try:
            session.execute(line)
        except FencepostError as error:
            say(f"fencepost: line {number}: {error}", err=True)
            code = EXIT_BAD_ARGUMENTS
        if session.is_over:
            break
    return code


def run_interactive(session: Session) -> None:
    """Prompt for commands, with tab completion and the history of earlier sessions."""
    prompt: PromptSession[str] = PromptSession(
        history=_history(),
        auto_suggest=AutoSuggestFromHistory(),
        completer=SessionCompleter(session),
        complete_while_typing=False,
    )
    last = ""
    while not session.is_over:
        try:
            line = prompt.prompt(session.prompt).strip()
        except KeyboardInterrupt:
            continue  # like a shell, discard the line
        except EOFError:
            return
        line = line or (last if last.startswith(_REPEATED) else "")
        last = line
        session.refit()
        try:
            session.execute(line)
        except FencepostError as error:
            say(str(error))
        except KeyboardInterrupt:
            say("interrupted")


def _history() -> History:
    """Return the command history. It is kept only in memory if its file cannot be written."""
    file = Path(click.get_app_dir("fencepost")) / "debug-history"
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()
    except OSError:
        return InMemoryHistory()
    return FileHistory(str(file))


class SessionCompleter(Completer):
    """Completes commands, nodes and partitions."""

    def __init__(self, session: Session) -> None:
        self._session = session

    def get_completions(self, document: Document, complete_event: CompleteEvent) -> Iterator[Completion]:
        *before, begun = document.text_before_cursor.split(" ")
        for name in self._session.completions([word for word in before if word]):
            if name.lower().startswith(begun.lower()):
                yield Completion(f"{name} ", start_position=-len(begun), display=name)

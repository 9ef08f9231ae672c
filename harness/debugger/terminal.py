"""Where a session's lines come from: a person at a terminal, or a pipe."""

import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

import click
from prompt_toolkit import PromptSession
from prompt_toolkit.auto_suggest import AutoSuggestFromHistory
from prompt_toolkit.completion import CompleteEvent, Completer, Completion
from prompt_toolkit.document import Document
from prompt_toolkit.history import FileHistory, History, InMemoryHistory

from fencepost.harness.debugger.session import Session
from fencepost.harness.text.plain import say
from fencepost.histories.errors import EXIT_BAD_ARGUMENTS, EXIT_VALID, InputError

#: What an empty line does once more.
_REPEATED = ("n", "b")


def talk(session: Session) -> int:
    """Take lines from standard input until it ends or somebody quits; returns the exit code.

    From a pipe, what a line was refused for is told on stderr, and the code is that of bad arguments then.
    """
    if sys.stdin.isatty() and sys.stdout.isatty():
        with_a_person(session)
        return EXIT_VALID
    return with_a_pipe(session, sys.stdin)


def with_a_pipe(session: Session, lines: Iterable[str]) -> int:
    """Take lines as they come; returns the exit code."""
    code = EXIT_VALID
    for number, line in enumerate(lines, 1):
        try:
            session.take(line)
        except InputError as error:
            say(f"fencepost: line {number}: {error}", err=True)
            code = EXIT_BAD_ARGUMENTS
        if session.is_over:
            break
    return code


def with_a_person(session: Session) -> None:
    """Ask for lines, with a prompt that says where one stands, completion by tab, and the lines of earlier sessions."""
    prompt: PromptSession[str] = PromptSession(
        history=_history(), auto_suggest=AutoSuggestFromHistory(), completer=Names(session),
        complete_while_typing=False)
    last = ""
    while not session.is_over:
        try:
            line = prompt.prompt(session.prompt).strip()
        except KeyboardInterrupt:
            continue  # as a shell does: the line is dropped
        except EOFError:
            return
        line = line or (last if last.startswith(_REPEATED) else "")
        last = line
        session.refit()
        try:
            session.take(line)
        except InputError as error:
            say(str(error))
        except KeyboardInterrupt:
            say("interrupted")


def _history() -> History:
    """The lines of former sessions, where there is a place to keep them."""
    file = Path(click.get_app_dir("fencepost")) / "debug-history"
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()
    except OSError:
        return InMemoryHistory()
    return FileHistory(str(file))


class Names(Completer):
    """Completes by what the session knows."""

    def __init__(self, session: Session) -> None:
        self._session = session

    def get_completions(self, document: Document, complete_event: CompleteEvent) -> Iterator[Completion]:
        """See `Completer`."""
        *before, begun = document.text_before_cursor.split(" ")
        for name in self._session.completions([word for word in before if word]):
            if name.lower().startswith(begun.lower()):
                yield Completion(f"{name} ", start_position=-len(begun), display=name)

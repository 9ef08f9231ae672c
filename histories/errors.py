"""The errors that Fencepost raises on purpose. Each has an exit code and a one-line message.

Any other exception that reaches the command line is a crash, with exit code 255.
"""

import os
import traceback

#: The exit codes of commands, as in Jepsen.
EXIT_VALID, EXIT_INVALID, EXIT_UNKNOWN, EXIT_BAD_ARGUMENTS, EXIT_CRASH = 0, 1, 2, 254, 255
#: The output pipe was closed early. This is the code of a process that SIGPIPE ended; it is not a verdict.
EXIT_CLOSED_PIPE = 141
EXIT_CODES = {"valid": EXIT_VALID, "invalid": EXIT_INVALID, "unknown": EXIT_UNKNOWN}


class FencepostError(Exception):
    """The base class of these errors. The message says what failed, why, and what to do."""

    exit_code = EXIT_CRASH

    def lines(self) -> list[str]:
        """Return the message for printing, as one line even if an input put line breaks into it."""
        return [" ".join(str(self).split())]


class InputError(FencepostError):
    """An argument or a file from the user cannot be used."""

    exit_code = EXIT_BAD_ARGUMENTS


class HistoryError(InputError):
    """A stored history cannot be read. The message names the file and the line."""


class LineError(HistoryError):
    """A line of a history cannot be used. The message begins with its number; the caller knows the file's name."""

    def in_file(self, name: str) -> HistoryError:
        """Return the error with the file's name. That is empty if there are several, whose lines name their files."""
        return HistoryError(f"{name} {self}" if name else str(self))


class StoreError(FencepostError):
    """The store cannot be written or read, for example because the disk is full or a permission is missing."""


class PluginError(InputError):
    """A plugin's code has raised an exception, or has returned what it must not."""


def error_words(error: BaseException, file: str) -> str:
    """Describe an exception in one line, with the last line of the user's file that it has passed."""
    frames = traceback.extract_tb(error.__traceback__)
    lines = [frame.lineno for frame in frames if os.path.realpath(frame.filename) == os.path.realpath(file)]
    place = f" at {file}:{lines[-1]}" if lines else ""
    text = str(error).partition("\n")[0]
    return f"{type(error).__name__}{place}: {text:.200}".removesuffix(": ")

"""Finds the exceptions that have ended a thread or a task, in the forms in which Python and the JVM print them."""

import re

_CLASS = r"(?:[\w<>$]{1,200}\.)*(\w{1,200})"
_OF_JVM = re.compile(rf'Exception in thread "[^"]*" {_CLASS}')
_BEFORE_TRACEBACK = ("Exception in thread ", "exception was never retrieved")
_END_OF_TRACEBACK = re.compile(rf"(?:  \| )?{_CLASS}(?::|$)")


class Uncaught:
    """Collects the uncaught exceptions that a program's output shows.

    classes: the names of those exceptions, without their modules. Of chained exceptions, only the one that is printed
        first is included.
    """

    def __init__(self) -> None:
        self.classes: set[str] = set()
        self._is_announced = self._is_in_traceback = False

    def read(self, text: str) -> None:
        """Scan the next whole lines of the program's output for uncaught exceptions."""
        for line in text.splitlines():
            if match := _OF_JVM.match(line):
                self.classes.add(match[1])
            elif any(phrase in line for phrase in _BEFORE_TRACEBACK):
                self._is_announced = True
            elif self._is_announced and line.endswith("Traceback (most recent call last):"):
                self._is_in_traceback = True
            elif self._is_in_traceback and (match := _END_OF_TRACEBACK.match(line)):
                self.classes.add(match[1])
                self._is_announced = self._is_in_traceback = False

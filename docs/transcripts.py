"""`python -m docs.transcripts PAGE...` follows pages as a reader would, and renews the output that they show.

It goes through the fenced blocks of a page, in a new folder that has a copy of `examples/`:

- In a `console` block, each line with `$` is run, and must print what is below it. `...` stands for an omission, and
  white space does not matter. An omission may not hide "not tried". The exit code must fit the verdict that is shown.
- A command with fixed input, such as a history or a named schedule, must print the same numbers too, because the page
  explains them. Generated faults and real time give other numbers with each version or run. There the page teaches
  that something happened, so a count may change, but must not drop to zero.
- If the text before a block ends with a file's name and a colon, the block is that file. A `diff` block changes it.
- Other blocks are not run.

The tests call `follow`. The command also rewrites the page: it fills in an empty output, and renews one in which only
numbers have changed. Other differences are printed, and so is a count that has dropped to zero.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).parents[1]
_BLOCK = re.compile(r"(?:`([\w./-]+\.\w+)`:\n\n)?^```(\w*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
_STEP = re.compile(r"^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", re.MULTILINE)
_NUMBER = r"\d+(?:[.,:]\d+)*"
#: A number, with the next word if that may be a noun whose plural depends on it.
_QUANTITY = re.compile(rf"({_NUMBER})(?: ([a-z]{{3,}}))?")
#: The numbers of these commands depend on real time, or on what a seed generates.
_VARIES = re.compile(r"\b(?:exec|client|real|campaign|shrink|hunt|pytest|sh)\b|--seed\b")
#: A number after this is the name of something, so 0 is as good as any other.
_BEFORE_NAME = re.compile(r"(?:\b(?:instance|broker|offset|epoch|seed)\s+|-)\Z")
#: The command itself decides how many runs there are, and the page is about how many scenarios pass.
_TOTAL = re.compile(r"^VALID: \d+ run|\d+ of \d+ scenario")
_NOT_TRIED = re.compile(r"not\s+tried")
#: Variables that change what Python, pytest or Fencepost does. A reader has only those that the page sets.
_SETTING = re.compile(r"(?:_?PYTHON|_?PYTEST|HYPOTHESIS|FENCEPOST|KAFKA)\w*|CI|\w+_COLOR")
_EXIT_CODES = {"VALID": 0, "INVALID": 1, "UNKNOWN": 2}

#: Runs a command line in a folder, and returns its exit code and output.
Shell = Callable[[str, Path], tuple[int, str]]


class Step(NamedTuple):
    """A command of a page that has been run. span: where the page has `shown`."""

    command: str
    shown: str
    span: tuple[int, int]
    code: int
    output: str

    @property
    def is_as_shown(self) -> bool:
        """Whether the output matches, and no omission hides "not tried"."""
        return self.matches and len(_NOT_TRIED.findall(self.output)) <= len(_NOT_TRIED.findall(self.shown))

    @property
    def matches(self) -> bool:
        verdict = self.shown.partition("\n")[0].partition(" ")[0].removesuffix(":")
        fits = self.code == _EXIT_CODES[verdict] if verdict in _EXIT_CODES else self.code in _EXIT_CODES.values()
        renewed = with_numbers_of(self.output, self.shown)
        if not fits or renewed is None:
            return False
        return _teaches_the_same(self.shown, renewed) if _VARIES.search(self.command) else renewed == self.shown

    def report(self) -> str:
        return (
            f"$ {self.command}\nThe page shows:\n{self.shown}\nIt printed, with exit code {self.code}:\n{self.output}"
        )


def with_numbers_of(output: str, shown: str) -> str | None:
    """Return the shown text with the numbers of the output, or None if its words are not those of the output."""
    pattern = ""
    for token in re.finditer(rf"\.\.\.|{_QUANTITY.pattern}|\S", shown):
        number, word = token.groups()
        if word:
            pattern += rf"\s*({_NUMBER}\s+{word.removesuffix('s')}s?)"
        elif number:
            pattern += rf"\s*({_NUMBER})"
        else:
            pattern += r"\s*" + (".*?" if token[0] == "..." else re.escape(token[0]))
    found = re.fullmatch(rf"{pattern}\s*", output, re.DOTALL)
    if found is None:
        return None
    quantities = iter(found.groups())
    return _QUANTITY.sub(lambda _: " ".join(next(quantities).split()), shown)


def _teaches_the_same(shown: str, renewed: str) -> bool:
    """Return whether a text with other numbers has the same totals, and still has some of all that the page counts."""
    for before, after in zip(_QUANTITY.finditer(shown), _QUANTITY.finditer(renewed), strict=True):
        is_count = before[2] and not _BEFORE_NAME.search(shown[: before.start()])
        if is_count and before[1] != "0" and after[1] == "0":
            return False
    return _TOTAL.findall(shown) == _TOTAL.findall(renewed)


def in_shell(command: str, folder: Path) -> tuple[int, str]:
    """Run a command line as on a terminal of 80 columns. Standard error counts only if nothing else is printed."""
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    variables = {name: value for name, value in os.environ.items() if not _SETTING.fullmatch(name)}
    variables |= {"PATH": path, "COLUMNS": "80"}
    done = subprocess.run(
        command, shell=True, cwd=folder, env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True
    )
    return done.returncode, done.stdout or done.stderr


def follow(page: Path, folder: Path, shell: Shell = in_shell, section: str = "") -> Iterator[Step]:
    """Write the files of a page into the folder, and yield each command after it has run.

    section: the title of the only `##` section to follow. Raises ValueError if the page has none of that title.
    """
    text = page.read_text(encoding="utf-8")
    start = text.index(f"\n## {section}\n") if section else 0
    end = f"{text}\n## ".index("\n## ", start + 1) if section else len(text)
    if "examples/" in text[start:end]:
        shutil.copytree(ROOT / "examples", folder / "examples", ignore=shutil.ignore_patterns("node_modules", "bin"))
    top = folder
    for block in _BLOCK.finditer(text, start, end):
        name, language, content = block.groups()
        if language == "console":
            for step in _STEP.finditer(text, *block.span(3)):
                if step[1].startswith("cd "):
                    folder = top / step[1][3:] if step[1].startswith("cd examples/") else folder / step[1][3:]
                else:
                    yield Step(step[1], step[2], step.span(2), *shell(step[1], folder))
        elif name and language == "diff":
            (folder / name).write_text(_patched((folder / name).read_text(), content))
        elif name:
            (folder / name).write_text(content)


def _patched(source: str, diff: str) -> str:
    """Apply a diff without line numbers. `@@` separates its changes. Raises ValueError if one does not apply."""
    for change in diff.split("@@\n"):
        old, new = ("".join(line[1:] or "\n" for line in change.splitlines(True) if line[0] != other) for other in "+-")
        if source.count(old) != 1:
            raise ValueError(f"the file must have this exactly once:\n{old}")
        source = source.replace(old, new)
    return source


def renew(page: Path) -> bool:
    """Rewrite the outputs of a page, and return whether all could be renewed."""
    text, is_renewed = page.read_text(encoding="utf-8"), True
    with tempfile.TemporaryDirectory() as folder:
        steps = list(follow(page, Path(folder)))
    for step in reversed(steps):
        new = (with_numbers_of(step.output, step.shown) if step.shown else step.output) or step.shown
        if step._replace(shown=new).is_as_shown and (not step.shown or _teaches_the_same(step.shown, new)):
            text = text[: step.span[0]] + new + text[step.span[1] :]
        else:
            print(f"{page}: {step.report()}")
            is_renewed = False
    page.write_text(text, encoding="utf-8")
    return is_renewed


if __name__ == "__main__":
    failed = [name for name in sys.argv[1:] if not renew(Path(name))]
    sys.exit(bool(failed))

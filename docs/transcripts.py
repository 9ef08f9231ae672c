"""`python -m docs.transcripts [PAGE...]` follows pages as a reader would, and renews the output that they show.

It goes through the fenced blocks of a page, in a new folder that has a copy of `examples/`:

- In a `console` block, each line with `$` is run, and must print what is below it. `...` stands for an omission, and
  white space does not matter. An omission may not hide "not tried". The exit code must fit the verdict that is shown.
- A deterministic command must print the same numbers too, except for the time that it took. In real time the page only
  teaches that something happened, so a count may change, but must not drop to zero.
- In the README and the tutorials, each line of an `sh` block is run too, and must succeed or find a violation.
  `NOT_RUN` has the exceptions.
- If the text before a block ends with a file's name and a colon, the block is that file. A `diff` block changes it.
- Other blocks are not run.

The tests call `follow`. The command also rewrites the page: it fills in an empty output, and renews the numbers and the
labelled lines of another. It prints a changed verdict, any other difference, and a count that has dropped to zero.
Without a page, it renews the deterministic output of all pages, which changes with what seeds generate.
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
#: The numbers of these commands depend on real time, on a client library's release, or on Hypothesis.
_VARIES = re.compile(r"(?<![\w./-])(?:exec|client|real|conform|pytest|sh)(?![\w./-])|--time-limit\b")
#: The real time that a command has taken.
_ELAPSED = re.compile(r"\b\d+:\d\d\b")
#: A line with its indented continuations, and its label.
_ENTRY = re.compile(r"^(?: {0,2}(\S.*?)(?=:|  |$))?.*\n(?: {3,}.*\n)*", re.MULTILINE)
#: A number after this is the name of something, so 0 is as good as any other.
_BEFORE_NAME = re.compile(r"(?:\b(?:instance|broker|offset|epoch|seed)\s+|-)\Z")
#: The command itself decides how many runs there are, and the page is about how many scenarios pass.
_TOTAL = re.compile(r"^VALID: \d+ run|\d+ of \d+ scenario")
_NOT_TRIED = re.compile(r"not\s+tried")
#: Variables that change what Python, pytest or Fencepost does. A reader has only those that the page sets.
_SETTING = re.compile(r"(?:_?PYTHON|_?PYTEST|HYPOTHESIS|FENCEPOST|KAFKA)\w*|CI|\w+_COLOR")
#: In place of the output of an `sh` block.
_UNSHOWN = "(nothing)"
_OMISSION = "  ...\n"
_EXIT_CODES = {"VALID": 0, "INVALID": 1, "UNKNOWN": 2}

#: A reader follows these from top to bottom.
GUIDED = (ROOT / "README.md", *sorted((ROOT / "docs").glob("*/tutorial.md")))
#: These need a JVM. `make conformance` follows them, in the tests of `fencepost real` and of patches.
NEEDING_A_JVM = (ROOT / "docs/clusters/real-brokers.md", ROOT / "docs/protocol/test-a-patch.md")
_INSTALLS = "it installs from a package index; tests/project/test_installation.py does that"
#: The beginning of each line of their `sh` blocks that is not run, and why.
NOT_RUN = {
    "make campaign": "it installs into the checkout; the README's first `console` block has its first command",
    "make test": "it runs these tests",
    ". .venv/bin/activate": "the commands get that PATH anyway",
    "python3 -m venv": _INSTALLS,
    "pip install": _INSTALLS,
    "mkdir ../": "the page is followed in a new folder anyway",
    **dict.fromkeys(
        ("fencepost run --real-kafka", "fencepost campaign --real-kafka"),
        "it needs JDK 25 and Maven, as tests/harness/engines/kafka does",
    ),
}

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
        if self.shown == _UNSHOWN:
            return self.code in (_EXIT_CODES["VALID"], _EXIT_CODES["INVALID"])
        return self.matches and not _hides_untried(self.shown, self.output)

    @property
    def matches(self) -> bool:
        verdict = self.shown.partition("\n")[0].partition(" ")[0].removesuffix(":")
        fits = self.code == _EXIT_CODES[verdict] if verdict in _EXIT_CODES else self.code in _EXIT_CODES.values()
        renewed = with_numbers_of(self.output, self.shown)
        if not fits or renewed is None:
            return False
        if _VARIES.search(self.command) or "the time limit was reached" in self.output:  # that of shrinking
            return _teaches_the_same(self.shown, renewed)
        return _ELAPSED.sub("", renewed) == _ELAPSED.sub("", self.shown)

    def report(self) -> str:
        return (
            f"$ {self.command}\nThe page shows:\n{self.shown}\nIt printed, with exit code {self.code}:\n{self.output}"
        )


def _hides_untried(shown: str, output: str) -> bool:
    return len(_NOT_TRIED.findall(output)) > len(_NOT_TRIED.findall(shown))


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


def _with_lines_of(output: str, shown: str) -> str | None:
    """Return the lines of the output whose labels are shown, or that say "not tried", with omissions for the others.

    None if the verdict has changed, or if the page quotes a part of an omitted line.
    """
    entries = list(_ENTRY.finditer(shown))
    if output.split()[:1] != shown.split()[:1] or any(one[1] == "..." != one[0].strip() for one in entries):
        return None
    lines: list[str] = []
    for entry in _ENTRY.finditer(output):
        same = [one[0] for one in entries if one[1] == entry[1]]
        kept = [one for one in same if not _hides_untried(one, entry[0])]
        if same or _NOT_TRIED.search(entry[0]):
            lines.append(next(filter(None, (with_numbers_of(entry[0], one) for one in kept)), entry[0]))
        elif lines[-1:] != [_OMISSION]:
            lines.append(_OMISSION)
    return "".join(lines)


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
        elif language == "sh" and page in GUIDED:
            for line in content.splitlines():
                if not line.startswith(tuple(NOT_RUN)):
                    yield Step(line, _UNSHOWN, block.span(), *shell(line, folder))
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


def renew(page: Path, only_deterministic: bool = False) -> bool:
    """Rewrite the outputs of a page, and return whether all could be renewed."""
    text, is_renewed = page.read_text(encoding="utf-8"), True
    with tempfile.TemporaryDirectory() as folder:
        steps = list(follow(page.resolve(), Path(folder)))
    for step in reversed(steps):
        if step.is_as_shown and (only_deterministic or not _VARIES.search(step.command) or step.shown == _UNSHOWN):
            continue
        if (new := _renewed(step)) is None:
            print(f"{page}: {step.report()}")
            is_renewed = False
        else:
            text = text[: step.span[0]] + new + text[step.span[1] :]
    page.write_text(text, encoding="utf-8")
    return is_renewed


def _renewed(step: Step) -> str | None:
    """Return what the page should show for a step, or None if its author must decide that."""
    new = with_numbers_of(step.output, step.shown) if step.shown else step.output
    if new is None or _hides_untried(new, step.output):
        new = _with_lines_of(step.output, step.shown)
        print(f"other words, so read the text around it: {step.command}", file=sys.stderr)
    elif step.shown and not _teaches_the_same(step.shown, new):
        return None
    return new if new is not None and step._replace(shown=new).is_as_shown else None


def deterministic_pages() -> list[Path]:
    """Return the pages on which a `console` block has a deterministic command of Fencepost, and none needs a JVM."""
    found = []
    for page in (ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))):
        blocks = [block[3] for block in _BLOCK.finditer(page.read_text(encoding="utf-8")) if block[2] == "console"]
        commands = [step[1] for block in blocks for step in _STEP.finditer(block)]
        is_exact = any("fencepost " in command and not _VARIES.search(command) for command in commands)
        if is_exact and page not in NEEDING_A_JVM:
            found.append(page)
    return found


if __name__ == "__main__":
    named = [Path(name) for name in sys.argv[1:]]
    failed = []
    for path in named or deterministic_pages():
        print(os.path.relpath(path), file=sys.stderr)
        failed += [] if renew(path, only_deterministic=not named) else [path]
    sys.exit(bool(failed))

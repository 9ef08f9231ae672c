"""Reads from a Dockerfile how its container starts. Nothing is built or run."""

import copy
import glob
import json
import os
import posixpath
import re
import shlex
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from fencepost.harness.options.formats.compose.interpolation import interpolated, with_values

#: Variables that repeat each other could otherwise fill the memory.
_LONGEST = 10_000
_HERE_DOCUMENT = re.compile(r"""(?<!<)<<-?["']?([A-Za-z_]\w*)""")
_WORD = re.compile(r"""(?:"(?:\\.|[^"\\])*+"|'[^']*+'|\$\{[^}]*+\}|\\.|\S)++""")
_PART = re.compile(r""""((?:\\.|[^"\\])*+)"|'([^']*+)'|\\(.)""")


@dataclass(slots=True)
class BuildStage:
    """One stage of a Dockerfile, or the image that it builds.

    base: the image from which it is built.
    copies: each path in the container, with the file or the folder of the project that it has.
    """

    entrypoint: list[str] = field(default_factory=list)
    command: list[str] = field(default_factory=list)
    environment: dict[str, str] = field(default_factory=dict)
    workdir: str = "/"
    ports: list[str] = field(default_factory=list)
    copies: dict[str, Path] = field(default_factory=dict)
    arguments: dict[str, str] = field(default_factory=dict)
    base: str = ""
    stop_signal: str = "SIGTERM"

    @property
    def words(self) -> list[str]:
        """The entry point, followed by the command."""
        return [*self.entrypoint, *self.command]

    def inside(self, path: str) -> str:
        """Return the absolute form of a path in the container."""
        return posixpath.normpath(posixpath.join(self.workdir, path))

    def outside(self, path: str) -> Path | None:
        """Return the file or the folder of the project that is at a path of the container, if there is one."""
        wanted = Path(self.inside(path))
        found = (
            source / wanted.relative_to(own)
            for own, source in reversed(self.copies.items())
            if wanted.is_relative_to(own)
        )
        return next(filter(os.path.exists, found), None)


def words_of(line: str) -> list[str]:
    """Split a command as a shell would."""
    try:
        return shlex.split(line)
    except ValueError:
        return line.split()


def parse_dockerfile(
    text: str, context: Path, target: str | None, arguments: Mapping[str, str], values: Mapping[str, str]
) -> BuildStage:
    """Parse a Dockerfile, and return its build stage with the name `target`, or else its last stage.

    arguments: the build arguments. They may still refer to variables of `.env`.
    values: the values of those variables. They are filled in only in `FROM` lines.
    """
    stage = preamble = BuildStage()
    stages: dict[str, BuildStage] = {}
    has_own_command = False
    for instruction, rest in _instructions(text):
        variables = preamble.arguments if instruction == "FROM" else stage.arguments | stage.environment
        words = _listed(rest) or [_expanded(word, variables) for word in _WORD.findall(rest[:_LONGEST])] or [""]
        command = _listed(rest) if _listed(rest) or rest == "[]" else ["sh", "-c", rest]
        match instruction:
            case "FROM":
                base = with_values(next((word for word in words if not word.startswith("--")), ""), values).lower()
                stage = copy.deepcopy(stages.get(base, BuildStage(base=base)))
                if words[-2:-1] and words[-2].upper() == "AS":
                    stages[words[-1].lower()] = stage
                has_own_command = False
            case "ENTRYPOINT":
                stage.entrypoint = command
                stage.command = stage.command if has_own_command else []
            case "CMD":
                stage.command = command
                has_own_command = True
            case "ENV" if "=" not in words[0]:
                stage.environment[words[0]] = " ".join(words[1:])
            case "ENV":
                stage.environment.update(word.partition("=")[::2] for word in words if "=" in word)
            case "ARG":
                for name, equals, default in (word.partition("=") for word in words):
                    inherited = stage.arguments.get(name) or preamble.arguments.get(name, "")
                    stage.arguments[name] = arguments.get(name, default if equals else inherited)
            case "WORKDIR":
                stage.workdir = stage.inside(words[0])
            case "EXPOSE":
                stage.ports += words
            case "STOPSIGNAL":
                stage.stop_signal = words[0]
            case "COPY" | "ADD" if "--from" not in rest:
                _note_copies(stage, context, [word for word in words if not word.startswith("--")])
    return stages.get((target or "").lower(), stage)


def _instructions(text: str) -> Iterator[tuple[str, str]]:
    """Yield each instruction in capitals, with the rest of its line. Here-documents are skipped."""
    ends: list[str] = []
    for line in re.sub(r"\\[ \t]*\n", " ", re.sub(r"(?m)^[ \t]*#.*\n", "", text)).split("\n"):
        if ends:
            ends = ends[1:] if line.strip() == ends[0] else ends
        elif found := re.match(r"[ \t]*([A-Za-z]+)[ \t]+(\S.*)", line):
            ends = _HERE_DOCUMENT.findall(line) if found[1].upper() in ("RUN", "COPY", "ADD") else []
            yield found[1].upper(), found[2].strip()


def _expanded(word: str, variables: Mapping[str, str]) -> str:
    """Return a word without its quotes, and with its variables. A space in their values does not split it."""

    def unquoted(part: re.Match[str]) -> str:
        if part[1] is None:
            return (part[2] or part[3] or "").replace("$", "$$")
        return re.sub(r'\\(["\\$])', lambda escape: escape[1].replace("$", "$$"), part[1])

    return interpolated(_PART.sub(unquoted, word), variables)[:_LONGEST]


def _listed(text: str) -> list[str]:
    with suppress(ValueError, RecursionError):
        return list(map(str, json.loads(text))) if text.startswith("[") else []
    return []


def _note_copies(stage: BuildStage, context: Path, paths: list[str]) -> None:
    for pattern in [path.lstrip("/") for path in paths[:-1] if "\0" not in path]:
        for source in (context / name for name in sorted(glob.glob(pattern, root_dir=context))):
            is_into_folder = paths[-1].endswith(("/", ".")) or stage.inside(paths[-1]) == stage.workdir
            stage.copies[
                stage.inside(f"{paths[-1]}/{source.name}" if is_into_folder and source.is_file() else paths[-1])
            ] = source

"""Reads from a Dockerfile how its container starts. Nothing is built or run."""

import copy
import glob
import json
import os
import posixpath
import re
import shlex
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from fencepost.harness.advice.cluster_files.syntax.interpolation import interpolated
from fencepost.harness.application.deployment.file_values import inside, read_text

#: Variables that repeat each other could otherwise fill the memory.
_LONGEST = 10_000


@dataclass(slots=True)
class BuildStage:
    """An image.

    copies: each path in the container, with the file or the folder of the project that it has.
    """

    entrypoint: list[str] = field(default_factory=list)
    command: list[str] = field(default_factory=list)
    environment: dict[str, str] = field(default_factory=dict)
    workdir: str = "/"
    ports: list[str] = field(default_factory=list)
    copies: dict[str, Path] = field(default_factory=dict)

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


def read_dockerfile(path: Path, context: Path, target: str | None) -> BuildStage:
    """Return the stage `target`, or else the last. Raises InputError."""
    with inside(path):
        text = re.sub(r"\\[ \t]*\n", " ", re.sub(r"(?m)^[ \t]*#.*\n", "", read_text(path)))
    stage, stages, arguments = BuildStage(), dict[str, BuildStage](), dict[str, str]()
    for instruction, rest in re.findall(r"(?m)^[ \t]*([A-Za-z]+)[ \t]+(\S.*)", text):
        words = _listed(rest) or words_of(interpolated(rest, arguments | stage.environment)[:_LONGEST]) or [""]
        match instruction.upper():
            case "FROM":
                base = next((word for word in words if not word.startswith("--")), "")
                stage = stages[words[-1]] = copy.deepcopy(stages.get(base, BuildStage()))
            case "ENTRYPOINT":
                stage.entrypoint = _listed(rest) or ["sh", "-c", rest.strip()]
            case "CMD":
                stage.command = _listed(rest) or ["sh", "-c", rest.strip()]
            case "ENV" if "=" not in words[0]:
                stage.environment[words[0]] = " ".join(words[1:])
            case "ENV" | "ARG" as kind:
                (arguments if kind == "ARG" else stage.environment).update(
                    word.partition("=")[::2] for word in words if "=" in word
                )
            case "WORKDIR":
                stage.workdir = stage.inside(words[0])
            case "EXPOSE":
                stage.ports += words
            case "COPY" | "ADD" if "--from" not in rest:
                _note_copies(stage, context, [word for word in words if not word.startswith("--")])
    return stages.get(target or "", stage)


def _listed(text: str) -> list[str]:
    with suppress(ValueError, RecursionError):
        return list(map(str, json.loads(text))) if text.startswith("[") else []
    return []


def _note_copies(stage: BuildStage, context: Path, paths: list[str]) -> None:
    for pattern in [one.lstrip("/") for one in paths[:-1] if "\0" not in one]:
        for source in (context / name for name in sorted(glob.glob(pattern, root_dir=context))):
            is_into_folder = paths[-1].endswith(("/", ".")) or stage.inside(paths[-1]) == stage.workdir
            stage.copies[
                stage.inside(f"{paths[-1]}/{source.name}" if is_into_folder and source.is_file() else paths[-1])
            ] = source

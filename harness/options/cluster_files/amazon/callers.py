"""Finds which Terraform modules call which by a text search. Most files of a large tree then need not be parsed."""

import os
import re
from pathlib import Path

from fencepost.model.configuration.properties_file import read_text

CLUSTER = re.compile(r'resource\s+"?aws_msk_cluster\b|msk-(?:apache-)?kafka-cluster')
_LOCAL_SOURCE = re.compile(r'(?m)^[^#/\n]*\bsource\s*=\s*"(\.\.?(?:/[^"$\n\0]*)?)"')


def called_folders(path: Path, text: str) -> set[Path]:
    """Return the local modules that a file calls, also through others, resolved. Raises PropertyError."""
    found: set[Path] = set()
    pending = [(path.parent, text)]
    while pending:
        caller, text = pending.pop()
        new = {Path(os.path.realpath(caller / source)) for source in _LOCAL_SOURCE.findall(text)} - found
        found |= new
        pending += [(folder, text_of(folder)) for folder in new]
    return found


def text_of(folder: Path) -> str:
    """Return all blocks of a module. Raises PropertyError."""
    return "\n".join(read_text(path) for path in sorted(folder.glob("*.tf")) if path.is_file())


def reaches(pattern: re.Pattern[str], path: Path, text: str) -> bool:
    """Whether a file or a module that it calls has the pattern. Raises PropertyError."""
    return bool(pattern.search(text)) or any(pattern.search(text_of(folder)) for folder in called_folders(path, text))


def seems_called(folder: Path) -> bool:
    """Whether a folder is a module for others: by its place, or because a file above or beside it calls it."""
    folder = folder.resolve()
    if "modules" in folder.parts[-3:]:
        return True
    nearby = [*folder.parent.glob("*.tf"), *folder.parent.parent.glob("*.tf"), *folder.parent.glob("*/*.tf")]
    readable = (path for path in nearby if path.is_file() and os.access(path, os.R_OK))
    return any(
        Path(os.path.realpath(path.parent / source)) == folder
        for path in readable
        for source in _LOCAL_SOURCE.findall(read_text(path))
    )

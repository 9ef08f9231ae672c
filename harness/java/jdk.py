"""Finds JDK 25, which compiles and runs Fencepost's own Java programs.

Virtual time changes private methods of the JDK, so no other release will do.
"""

import os
import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.runtime.installed import other_folders
from fencepost.histories.errors import InputError

RELEASE = 25
#: Where Linux distributions, macOS, Homebrew, SDKMAN, IntelliJ and Gradle put a JDK.
_USUAL_FOLDERS = (
    "/usr/lib/jvm/*",
    "/usr/lib64/jvm/*",
    "/usr/java/*",
    "/opt/java/*",
    "/opt/*jdk*",
    "/Library/Java/JavaVirtualMachines/*/Contents/Home",
    "/opt/homebrew/opt/openjdk*/libexec/openjdk.jdk/Contents/Home",
    "~/Library/Java/JavaVirtualMachines/*/Contents/Home",
    "~/.sdkman/candidates/java/*",
    "~/.jdks/*",
    "~/.gradle/jdks/*",
)


class Jdk(NamedTuple):
    """An installed JDK. `description` is its file `release`, which names the exact build."""

    home: Path
    description: str

    @property
    def java(self) -> Path:
        return self.home / "bin" / "java"

    @property
    def javac(self) -> Path:
        return self.home / "bin" / "javac"


def find_jdk() -> Jdk:
    """Return JDK 25: that of JAVA_HOME, one on the PATH, or one in the usual folders. Raises InputError."""
    for home in _candidates():
        try:
            jdk = Jdk(home, (home / "release").read_text(encoding="utf-8", errors="replace"))
        except OSError:
            continue
        if re.search(rf'^JAVA_VERSION="{RELEASE}\b', jdk.description, re.MULTILINE) and jdk.javac.exists():
            return jdk
    raise InputError(
        f"JDK {RELEASE} was not found; install it (for example openjdk-{RELEASE}-jdk, or "
        f"`brew install openjdk@{RELEASE}`), or set JAVA_HOME to it"
    )


def _candidates() -> Iterator[Path]:
    if home := os.environ.get("JAVA_HOME"):
        yield Path(home).absolute()
    for folder in os.get_exec_path():
        if javac := shutil.which("javac", path=folder):
            yield Path(javac).resolve().parent.parent
    yield from map(Path, other_folders(*map(os.path.expanduser, _USUAL_FOLDERS)))

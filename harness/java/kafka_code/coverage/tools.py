"""The Java programs of this package, which use JaCoCo: the agent, the comparison of two builds, and the report."""

import subprocess
import zipfile
from collections.abc import Iterable, Sequence
from pathlib import Path

from fencepost.harness.java.cache import cached
from fencepost.harness.java.distributions import jacoco_class_path, java_command
from fencepost.harness.java.jdk import find_jdk
from fencepost.harness.java.kafka_code.compilation import java_files, source_of
from fencepost.harness.java.programs import compile_java
from fencepost.histories.errors import InputError

_PACKAGE = Path(__file__).parent
_MANIFEST = "Manifest-Version: 1.0\nPremain-Class: fencepost.coverage.Agent\nCan-Retransform-Classes: true\n"


def tools_class_path() -> str:
    """Return the class path of the programs. It changes with their source. Raises InputError."""
    jacoco = jacoco_class_path()

    def fill(folder: Path) -> None:
        compile_java(java_files(_PACKAGE), jacoco, folder, "the coverage tools do not compile")

    return f"{cached('coverage', source_of(_PACKAGE) + jacoco.encode(), fill)}:{jacoco}"


def agent_option(measured: Sequence[str]) -> str:
    """Return the option with which a JVM measures these classes and packages. It needs `tools_class_path`."""
    names = "".join(f"{name}\n" for name in measured)

    def fill(folder: Path) -> None:
        (folder / "measured").write_text(names, "utf-8")
        with zipfile.ZipFile(folder / "agent.jar", "w") as jar:
            jar.writestr("META-INF/MANIFEST.MF", _MANIFEST)

    folder = cached("agent", (_MANIFEST + names).encode(), fill)
    return f"-javaagent:{folder}/agent.jar={folder}/measured"


def run_tool(name: str, lines: Iterable[str], *arguments: str, purpose: str) -> str:
    """Run a program with these lines as its input, and return its output. Raises InputError.

    purpose: completes "cannot ...".
    """
    command = java_command(
        tools_class_path(), f"fencepost.coverage.{name}", *arguments, heap_mb=2048, java=find_jdk().java
    )
    done = subprocess.run(command, input="".join(f"{line}\n" for line in lines), capture_output=True, encoding="utf-8")
    if done.returncode:
        why = next((line for line in reversed(done.stderr.splitlines()) if line[:1].strip()), "no message")
        raise InputError(f"cannot {purpose}: {why.partition(': ')[2] or why}; check the files, and try again")
    return done.stdout

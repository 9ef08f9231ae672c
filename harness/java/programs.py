"""Finds the java of real servers, and runs the build tools: javac and Maven."""

import os
import re
import shutil
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

from fencepost.harness.java.jdk import RELEASE, find_jdk
from fencepost.histories.errors import InputError

#: Options for a quick start and little memory, and no files left in the temporary folder.
JVM_OPTIONS = ("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Djava.net.preferIPv4Stack=true")
#: In the user's locale, Java may be unable to open a path with an umlaut, and the system's errors are translated.
JVM_LOCALE = {"LC_ALL": "C.UTF-8", "LANGUAGE": ""}
_LIMIT_S = 1_800
_LAST_LINES, _LONGEST_LINE = 12, 600
#: Maven's progress, and the advice with which it ends every failure.
_WITHOUT_CAUSE = re.compile(r"\[INFO]|(\[ERROR])?\s*($|To see the full|Re-run Maven|For more information|\[Help \d])")


class BuildToolError(InputError):
    """Maven or javac has failed. The first line says at what, and the others are the tool's own last lines."""

    def lines(self) -> list[str]:
        return str(self).splitlines()


def java_program() -> str:
    """Return the java of real servers: in JAVA_HOME, or else on the PATH. Raises InputError.

    It may be of any release, because an old Kafka may need an old Java.
    """
    home = os.environ.get("JAVA_HOME")
    found = (home and shutil.which("java", path=f"{home}/bin")) or shutil.which("java")
    if not found:
        raise InputError(f"java was not found; install JDK {RELEASE}, or set JAVA_HOME")
    return found


def compile_java(
    sources: Sequence[Path],
    class_path: str,
    folder: Path,
    failure: str = "the Java sources do not compile",
    *,
    javac: Path | str | None = None,
    options: Sequence[str] = (),
) -> None:
    """Compile the sources into a folder. Raises InputError, with `failure` as its first line if javac fails.

    javac: that of a certain JDK. The default is that of `find_jdk`.
    """
    javac = javac or find_jdk().javac
    # Later errors often follow from the first ones, and would push those out of the last lines.
    fixed = ("-proc:none", "-nowarn", "-Xmaxerrs", "2", *(f"-J{option}" for option in JVM_OPTIONS))
    run_build_tool([str(javac), *options, *fixed, "-cp", class_path, "-d", str(folder), *map(str, sources)], failure)


def run_build_tool(command: Sequence[str], failure: str, variables: Mapping[str, str] | None = None) -> None:
    """Run Maven or javac, with these further variables. Raises BuildToolError, with `failure` as its first line."""
    tool = Path(command[0]).name
    try:
        done = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            env={**os.environ, **JVM_LOCALE, **(variables or {})},
            timeout=_LIMIT_S,
        )
    except subprocess.TimeoutExpired:
        raise BuildToolError(f"{failure}\n  {tool} did not end within {_LIMIT_S // 60} minutes") from None
    except OSError as error:
        raise BuildToolError(f"{failure}\n  {command[0]} cannot be started: {error.strerror}") from None
    if done.returncode:
        said = [line for line in done.stdout.splitlines() if not _WITHOUT_CAUSE.match(line)]
        last = [line[:_LONGEST_LINE] for line in said[-_LAST_LINES:]] or [f"{tool} exited with {done.returncode}"]
        raise BuildToolError("\n  ".join([failure, *last]))


def debugger_option(port: int) -> str:
    """Return the option with which a JVM waits for a debugger on this port of the loopback address."""
    return f"-agentlib:jdwp=transport=dt_socket,server=y,suspend=y,quiet=y,address=127.0.0.1:{port}"

"""Reads the class path, the main class, the properties and the arguments from a user's `java` command."""

import os
import re
import shlex
import subprocess
import zipfile
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.java.cache import cached
from fencepost.harness.java.class_paths import entries_of
from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.tools.applications.processes.command import Command
from fencepost.histories.errors import InputError

_CLASS_PATH = ("-cp", "-classpath", "--class-path")
#: These only tune or open the JVM. All processes share one, which has its own options.
_WITHOUT_EFFECT = re.compile(
    r"-X(X:|m[nsx]|ss|log|share).*|-(server|da|disableassertions|verbose.*)"
    r"|--(add-opens|add-exports|add-modules|enable-native-access|sun-misc-unsafe-memory-access)=.*"
)
_WITH_VALUE = ("--add-opens", "--add-exports", "--add-modules", "--enable-native-access")
#: All processes share the time zone and the locale.
_OF_WHOLE_JVM = {"user.timezone": "UTC", "user.language": "en", "user.country": "US"}
_OPTION_VARIABLES = ("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS")
_SHELL_OPERATOR = re.compile(r"[;&|<>\n]")
_QUOTED = re.compile(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*\"""")
_FIRST_WORD = re.compile(rf"(?:{_QUOTED.pattern}|\S)+")
_INSTEAD = "leave it out, or use --skip-waits"


class JavaCommand(NamedTuple):
    """What a `java` command starts. class_path: the jars and folders that exist, with absolute paths."""

    class_path: list[Path]
    main_class: str
    arguments: list[str]
    properties: dict[str, str]
    has_assertions: bool


def is_java(command: Command) -> bool:
    """Return whether a command is `java` with its arguments, and nothing else."""
    if not isinstance(command.words, ShellCommand):
        return bool(command.words) and os.path.basename(command.words[0]) == "java"
    line = command.words.text.replace("\\\n", "").strip()
    if _SHELL_OPERATOR.search(_QUOTED.sub("", line)):
        return False
    return os.path.basename(re.sub("['\"]", "", _FIRST_WORD.findall(line)[0])) == "java"


def read_command(
    command: Command, values: Mapping[str, str], environment: Mapping[str, str], base: Path
) -> JavaCommand:
    """Return what a command for which `is_java` holds would start. Raises InputError.

    values: those of the placeholders.
    base: the directory from which that of the command counts.
    """
    directory = (base / (command.directory or "")).resolve()
    given = [word for name in _OPTION_VARIABLES for word in _split(name, environment.get(name, ""))]
    words = iter([*given, *_expanded(command, values, environment, directory)[1:]])
    class_path, properties, has_assertions = environment.get("CLASSPATH", "."), {}, False
    for word in words:
        if word in _CLASS_PATH:
            class_path = _value_of(word, words)
        elif word.startswith("--class-path="):
            class_path = word.partition("=")[2]
        elif word.startswith("-D"):
            name, _, properties[name] = word[2:].partition("=")
            if properties[name] != _OF_WHOLE_JVM.get(name, properties[name]):
                raise InputError(f"java -D{name}: in virtual time it is always {_OF_WHOLE_JVM[name]}; {_INSTEAD}")
        elif word in ("-ea", "-enableassertions"):
            has_assertions = True
        elif word in _WITH_VALUE:
            _value_of(word, words)
        elif word == "-jar":
            entries, main_class = _read_jar(directory / _value_of(word, words))
            return JavaCommand(entries, main_class, list(words), properties, has_assertions)
        elif word.endswith(".java"):
            raise InputError(f"java {word}: virtual time needs compiled classes; compile it, and give them with -cp")
        elif not word.startswith(("-", "@")):
            absolute = os.pathsep.join(str(directory / entry) for entry in class_path.split(os.pathsep))
            entries = [entry.resolve() for entry in entries_of(absolute) if entry.exists()]
            if not entries:
                raise InputError(f"java: the class path {class_path:.200} has no file; build the program first")
            return JavaCommand(entries, word, list(words), properties, has_assertions)
        elif not _WITHOUT_EFFECT.fullmatch(word):
            raise InputError(f"java {word.partition('=')[0]:.80}: virtual time does not have this option; {_INSTEAD}")
    raise InputError("java: the command names no main class and no jar")


def _split(name: str, text: str) -> list[str]:
    try:
        return shlex.split(text)
    except ValueError as error:
        raise InputError(f"{name}: {str(error).lower()}") from None


def _value_of(option: str, words: Iterator[str]) -> str:
    if (value := next(words, None)) is None:
        raise InputError(f"java {option}: its value is missing")
    return value


def _expanded(
    command: Command, values: Mapping[str, str], environment: Mapping[str, str], directory: Path
) -> list[str]:
    """Return a command's words. Those of a line are what the shell makes of its quotes, variables and wildcards."""
    if not isinstance(line := command.words, ShellCommand):
        return command.words_with(values)
    printing = ShellCommand(line.option, f"printf '%s\\0' {line.text.strip()}").words(values)
    try:
        printed = subprocess.run(
            printing, cwd=directory, env=environment, stdin=subprocess.DEVNULL, capture_output=True
        )
    except OSError as error:
        raise InputError(f"java: the command cannot be started in {directory}: {error.strerror}") from None
    return os.fsdecode(printed.stdout).split("\0")[:-1]


def _read_jar(jar: Path) -> tuple[list[Path], str]:
    """Return the class path and the main class of an executable jar. Raises InputError."""
    try:
        with zipfile.ZipFile(jar) as archive:
            text = re.sub(r"\r?\n ", "", archive.read("META-INF/MANIFEST.MF").decode(errors="replace"))
            manifest = dict(re.findall(r"^([\w-]+): (.*?)\r?$", text, re.MULTILINE))
            if "Start-Class" in manifest:
                return _unpacked(archive, manifest), manifest["Start-Class"]
    except (OSError, KeyError, zipfile.BadZipFile) as error:
        why = getattr(error, "strerror", None) or "it is no jar with a manifest"
        raise InputError(f"java -jar {jar}: {why}; build the program first") from None
    if "Main-Class" not in manifest:
        raise InputError(f"java -jar {jar}: its manifest has no Main-Class; use -cp, and name the class")
    others = (jar.parent / name for name in manifest.get("Class-Path", "").split())
    return [entry.resolve() for entry in (jar, *others) if entry.exists()], manifest["Main-Class"]


def _unpacked(archive: zipfile.ZipFile, manifest: Mapping[str, str]) -> list[Path]:
    """Return the class path inside a jar of Spring Boot. Its own loader would leave the classes on the real clock."""
    classes = manifest.get("Spring-Boot-Classes", "BOOT-INF/classes/")
    libraries = manifest.get("Spring-Boot-Lib", "BOOT-INF/lib/")
    key = repr([(entry.filename, entry.CRC, entry.file_size) for entry in archive.infolist()]).encode()
    folder = cached("unpacked-jar", key, archive.extractall)
    jars = [folder / name for name in archive.namelist() if name.startswith(libraries) and name.endswith(".jar")]
    return [folder / classes, *jars, folder]

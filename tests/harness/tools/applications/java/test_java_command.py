"""What is taken from a `java` command, and what is refused."""

import os
import zipfile
from collections.abc import Sequence
from pathlib import Path

import pytest

from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.tools.applications.processes.command import Command
from fencepost.harness.tools.applications.processes.java_command import JavaCommand, is_java, read_command
from fencepost.histories.errors import InputError


def command(words: str | Sequence[str]) -> Command:
    return Command(ShellCommand("command", words) if isinstance(words, str) else words)


def read(words: str | Sequence[str], folder: Path, **environment: str) -> JavaCommand:
    return read_command(command(words), {"bootstrap": "a:1,b:2"}, {"PATH": os.defpath, **environment}, folder)


def write_jar(path: Path, manifest: str, *names: str) -> None:
    with zipfile.ZipFile(path, "w") as jar:
        jar.writestr("META-INF/MANIFEST.MF", manifest)
        for name in names:
            jar.writestr(name, "")


@pytest.mark.parametrize("words", [["java", "App"], ["/opt/jdk/bin/java", "App"], '"$JAVA_HOME/bin/java" -Da=";b" App'])
def test_java_is_recognised(words: str | Sequence[str]) -> None:
    assert is_java(command(words))


@pytest.mark.parametrize("words", [["python", "app.py"], "mvn exec:java", "java App | tee log", "java A\njava B"])
def test_another_program_or_a_pipeline_is_not_java(words: str | Sequence[str]) -> None:
    assert not is_java(command(words))


def test_a_line_has_its_wildcards_variables_and_placeholders_replaced(tmp_path: Path) -> None:
    (tmp_path / "lib").mkdir()
    jars = [tmp_path.resolve() / "lib" / name for name in ("a.jar", "b.jar")]
    for jar in jars:
        jar.touch()
    line = "java -Xmx1g -ea -Dsize=$SIZE -cp 'missing:lib/*' app.Main {bootstrap} -Dnot=this"
    java = read(line, tmp_path, SIZE="3", JAVA_TOOL_OPTIONS="-Dcolour=red")
    assert java == (jars, "app.Main", ["a:1,b:2", "-Dnot=this"], {"colour": "red", "size": "3"}, True)


def test_the_manifest_of_a_jar_has_the_main_class_and_further_jars(tmp_path: Path) -> None:
    (tmp_path / "other.jar").touch()
    write_jar(tmp_path / "app.jar", "Main-Class: app.\r\n Main\r\nClass-Path: other.jar\r\n")
    java = read(["java", "-jar", "app.jar", "now"], tmp_path)
    assert ([jar.name for jar in java.class_path], *java[1:3]) == (["app.jar", "other.jar"], "app.Main", ["now"])


def test_a_jar_of_spring_boot_is_unpacked(tmp_path: Path) -> None:
    manifest = "Main-Class: Launcher\nStart-Class: app.Main\n"
    write_jar(tmp_path / "app.jar", manifest, "BOOT-INF/classes/app/Main.class", "BOOT-INF/lib/kafka.jar")
    java = read(["java", "-jar", "app.jar"], tmp_path)
    assert java.main_class == "app.Main"
    assert [entry.name for entry in java.class_path[:2] if entry.exists()] == ["classes", "kafka.jar"]


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("java -javaagent:agent.jar App", "-javaagent:agent.jar: virtual time does not have this option"),
        ("java App.java", "needs compiled classes"),
        ("java -jar app.jar", "No such file or directory; build the program first"),
        ("java -cp missing App", "has no file; build the program first"),
        ("java -cp", "its value is missing"),
        ("java -Da=b -Duser.timezone=UTC", "names no main class"),
        ("java -Duser.timezone=Asia/Tokyo App", "-Duser.timezone: in virtual time it is always UTC"),
    ],
)
def test_what_cannot_run_is_refused(tmp_path: Path, line: str, words: str) -> None:
    with pytest.raises(InputError, match=words):
        read(line, tmp_path)

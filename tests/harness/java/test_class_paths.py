"""The class path of a built source tree, and of an old release."""

import os
from pathlib import Path

import pytest

from fencepost.harness.java.class_paths import class_path_in, class_path_of_fetched, is_before, jar_of, release_of
from fencepost.histories.errors import InputError

NEEDED = [
    "core/build/libs/kafka_2.13-4.5.0-SNAPSHOT.jar",
    "clients/build/libs/kafka-clients-4.5.0-SNAPSHOT.jar",
    "core/build/dependant-libs-2.13.18/kafka-metadata-4.5.0-SNAPSHOT.jar",
]


def _with(folder: Path, *names: str) -> Path:
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).touch()
    return folder


def test_a_built_source_tree_gives_its_jars_without_those_of_tests(tmp_path: Path) -> None:
    class_path = class_path_in(_with(tmp_path, *NEEDED, *(name.replace(".jar", "-test.jar") for name in NEEDED)))
    assert class_path.split(":") == [str(tmp_path / name) for name in NEEDED]
    assert (release_of(class_path), jar_of(class_path, "kafka-metadata")) == ("4.5.0-SNAPSHOT", tmp_path / NEEDED[2])


def test_compiled_classes_come_before_the_jars_of_their_modules(tmp_path: Path) -> None:
    copy, own = (
        f"{place}/kafka-storage-api-4.5.0.jar" for place in ("core/build/dependant-libs", "storage/api/build/libs")
    )
    folders = [
        "core/build/classes/java/main",
        "core/build/classes/scala/main",
        "metadata/build/classes/java/main",
        "storage/api/build/classes/java/main",
    ]
    others = ["streams/build/classes/java/main/A.class", "metadata/build/classes/java/test/A.class"]
    _with(tmp_path, *NEEDED, copy, own, *others, *(f"{folder}/A.class" for folder in folders))
    expected = [*folders, *NEEDED[:2], own, NEEDED[2]]
    assert class_path_in(tmp_path).split(":") == [str(tmp_path / name) for name in expected]


@pytest.mark.parametrize("is_newer", [False, True])
def test_the_classes_of_the_clients_count_once_they_are_newer_than_their_jar(tmp_path: Path, is_newer: bool) -> None:
    compiled = "clients/build/classes/java/main/A.class"
    _with(tmp_path, *NEEDED, compiled)
    os.utime(tmp_path / (NEEDED[1] if is_newer else compiled), (1, 1))
    assert class_path_in(tmp_path).startswith(f"{tmp_path}/clients/build/classes/java/main:") == is_newer


@pytest.mark.parametrize(
    ("files", "why"),
    [(["gradlew"], "is not built"), ([*NEEDED, "core/build/libs/kafka_2.13-4.4.0.jar"], "several builds")],
)
def test_a_tree_without_exactly_one_build_is_refused(tmp_path: Path, files: list[str], why: str) -> None:
    with pytest.raises(InputError, match=why):
        class_path_in(_with(tmp_path, *files))


def test_an_old_release_has_one_logging_library(tmp_path: Path) -> None:
    _with(tmp_path, "log4j-1.2.17.jar", "slf4j-log4j12-1.7.28.jar", "reload4j-1.2.19.jar")
    assert class_path_of_fetched(tmp_path) == str(tmp_path / "reload4j-1.2.19.jar")


def test_releases_are_compared_by_their_numbers() -> None:
    assert [is_before(one, "3.10") for one in ("3.9.1", "3.10.0", "4.0.0", "unknown")] == [True, False, False, False]

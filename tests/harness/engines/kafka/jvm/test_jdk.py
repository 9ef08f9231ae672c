"""Finding JDK 25, and refusing one that the runtime does not fit."""

from pathlib import Path

import pytest

from fencepost.harness.engines.kafka.jvm import build
from fencepost.harness.java.jdk import find_jdk
from fencepost.harness.runtime.installed import FOLDERS_VARIABLE
from fencepost.histories.errors import InputError


def jdk_in(home: Path, version: str) -> Path:
    (home / "bin").mkdir(parents=True)
    (home / "bin/javac").touch(mode=0o755)
    (home / "release").write_text(f'IMPLEMENTOR="Example"\nJAVA_VERSION="{version}"\n')
    return home


@pytest.mark.parametrize("place", ["JAVA_HOME", "PATH", FOLDERS_VARIABLE])
def test_release_25_is_found_beside_others(place: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, version in (("JAVA_HOME", "17.0.2"), ("PATH", "250"), (FOLDERS_VARIABLE, "26")):
        home = jdk_in(tmp_path / name, version)
        monkeypatch.setenv(name, str(home / "bin" if name == "PATH" else home))
    with pytest.raises(InputError, match=r"^JDK 25 was not found; install it .*JAVA_HOME"):
        find_jdk()
    (tmp_path / place / "release").write_text('JAVA_VERSION="25.0.1"\n')
    assert find_jdk().home == tmp_path / place


@pytest.mark.needs("java")
def test_a_change_that_does_not_apply_refuses_the_jdk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "patcher").mkdir()
    for file in (Path(build.__file__).parent / "patcher").glob("*.java"):
        (tmp_path / "patcher" / file.name).write_text(file.read_text().replace('"threadState("', '"renamed("'))
    monkeypatch.setattr(build, "_SOURCES", tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    with pytest.raises(InputError, match=r"does not work with this JDK.*\n  it has no java/lang/Thread\.renamed"):
        build.built_runtime()
    assert not list((tmp_path / "cache/fencepost").glob("virtual-jvm-*"))

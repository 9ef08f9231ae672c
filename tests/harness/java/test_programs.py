"""Running javac."""

from pathlib import Path

import pytest

from fencepost.harness.java.programs import compile_java
from fencepost.histories.errors import InputError


@pytest.mark.needs("java")
def test_a_compile_error_is_shown_although_the_jvm_speaks_first(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("JAVA_TOOL_OPTIONS", "-Xss2m")
    (source := tmp_path / "Broken.java").write_text("class Broken {\n" + "Missing field;\n" * 20 + "}")
    with pytest.raises(InputError, match=r"(?s)^it fails\n.*Broken.java:2: error"):
        compile_java([source], ".", tmp_path, "it fails")


def test_a_named_compiler_is_used_with_its_options(tmp_path: Path) -> None:
    (javac := tmp_path / "javac").write_text('#!/bin/sh\necho "$1" >&2; exit 2\n')
    with pytest.raises(InputError, match="javac cannot be started"):
        compile_java([], ".", tmp_path, javac=javac)
    javac.chmod(0o755)
    with pytest.raises(InputError, match=r"\n  --patch-module$"):
        compile_java([], ".", tmp_path, javac=javac, options=["--patch-module"])

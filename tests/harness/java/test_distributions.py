"""Fetching releases with Maven."""

import subprocess
from pathlib import Path
from unittest.mock import Mock

import pytest

from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.histories.errors import InputError


def test_maven_is_asked_to_refuse_a_wrong_checksum(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    run = Mock(return_value=Mock(returncode=0))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setattr(subprocess, "run", run)
    monkeypatch.setattr("shutil.which", lambda name, **_: name)
    kafka_artifacts("1.0.0")
    assert "--strict-checksums" in run.call_args.args[0]


def test_a_version_cannot_lead_out_of_the_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setattr(subprocess, "run", Mock(return_value=Mock(returncode=0)))
    with pytest.raises(InputError, match="is not a version"):
        kafka_artifacts("4/../../mine")
    assert not list(tmp_path.iterdir())

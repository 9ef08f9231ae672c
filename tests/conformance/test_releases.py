"""The table of releases agrees with the jars of each release."""

import re
import subprocess
import zipfile
from pathlib import Path

import pytest
from kafka_configs import RELEASES
from real_side.node import java
from sequences.settings import jars_or_skip

from fencepost.harness.wire.requests import APIS
from fencepost.harness.wire.requests.missing_groups import FEATURES
from fencepost.model.configuration import known
from fencepost.model.configuration.releases import TABLE, Levels

pytestmark = pytest.mark.conformance
_PROGRAM = Path(__file__).with_name("KafkaFeatures.java")


def test_each_release_is_compared() -> None:
    assert tuple(TABLE) == tuple(RELEASES) == known.RELEASES


@pytest.mark.parametrize("name", TABLE)
def test_the_versions_of_requests_are_those_of_the_release(name: str) -> None:
    version = RELEASES[name]
    with zipfile.ZipFile(jars_or_skip(version) / f"kafka-clients-{version}.jar") as jar:
        for api in (api for key, api in APIS.items() if key not in FEATURES):
            text = jar.read(f"common/message/{api.title}Request.json").decode()
            last = int(re.findall(r'"validVersions":\s*"(?:\d+-)?(\d+)"', text)[0])
            stable = last - 1 if re.search(r'"latestVersionUnstable":\s*true', text) else last
            assert api.versions_in(TABLE[name])[-1] == min(stable, api.versions[-1]), api.title


@pytest.mark.parametrize("name", TABLE)
def test_the_features_are_those_of_the_release(name: str) -> None:
    jars_or_skip(RELEASES[name])
    printed = subprocess.run(java(RELEASES[name], str(_PROGRAM)), capture_output=True, text=True, check=True).stdout
    rows = (line.split("\t") for line in printed.splitlines())
    features = {feature: Levels(int(level), int(highest)) for feature, level, highest in rows if int(highest)}
    assert features.pop("metadata.version").default == TABLE[name].metadata_version
    del features["kraft.version"]  # the quorum's configuration decides it
    assert features == TABLE[name].features

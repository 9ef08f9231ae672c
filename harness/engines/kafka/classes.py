"""Finds the classes that a run of whole Kafka executes, and identifies all code that decides the run."""

import os
from functools import cache
from hashlib import sha256
from pathlib import Path

import fencepost
from fencepost.harness.engines.kafka.jvms import with_programs
from fencepost.harness.java.class_paths import release_of
from fencepost.harness.java.distributions import kafka_class_path
from fencepost.harness.java.jdk import find_jdk
from fencepost.harness.java.kafka_code.class_files import class_path_of
from fencepost.harness.results.runs.fingerprint import SOURCES, fingerprint
from fencepost.harness.results.runs.program_files import digest_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError


def class_path_for(spec: RunSpec) -> str:
    """Return the class path of a spec's servers and clients. A release is downloaded once. Raises InputError."""
    kafka, code = spec.whole_kafka, spec.kafka_code
    assert kafka is not None
    find_jdk()  # before a download
    if code is not None:
        code.require_paths()
        return _with_programs(class_path_of(code.running_build))
    if not kafka.is_local_build:
        return _with_programs(kafka_class_path(version=kafka.release))
    if kafka.home is None and not os.environ.get("KAFKA_HOME"):
        raise InputError(
            f"the run needs your own build of Kafka {kafka.release}, and a stored run loads no path; add --kafka-home"
        )
    if (release := release_of(class_path := kafka_class_path(kafka.home))) != kafka.release:
        raise InputError(f"the run is one of Kafka {kafka.release}, but your build is {release}; use --kafka-home")
    return _with_programs(class_path)


def class_path_of_upgrade(spec: RunSpec) -> str:
    """Return the class path of the release to which a spec's servers are upgraded. Raises InputError."""
    assert spec.whole_kafka is not None
    return _with_programs(kafka_class_path(version=spec.whole_kafka.upgrade_to))


_with_programs = cache(with_programs)


@cache
def hash_of_code(class_path: str, is_local_build: bool) -> str:
    """Return a hash of Fencepost's code, of the JDK's name and of the user's own build of Kafka."""
    own = fingerprint(Path(fencepost.__file__).parent, (*SOURCES, "harness/engines"))
    kafka = digest_of([class_path]) if is_local_build else ""
    return sha256(f"{own} {find_jdk().description} {kafka}".encode()).hexdigest()[:16]

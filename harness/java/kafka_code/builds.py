"""Finds the builds that --kafka-code and --kafka-baseline name."""

import os
import shlex
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.checkers.core.plugin_claims import WHOLE_KAFKA
from fencepost.harness.java.class_paths import class_path_in, entries_of, is_before
from fencepost.harness.java.kafka_code.bridged import BridgedObject
from fencepost.harness.java.kafka_code.choice import Build, KafkaCode, NoBridgeError, Part, is_version
from fencepost.harness.java.kafka_code.class_files import build_of, classes_in, version_of
from fencepost.harness.java.kafka_code.coverage.changes import changes_of, check_exclusions
from fencepost.harness.java.kafka_code.coverage.hits import Hits
from fencepost.harness.java.kafka_code.jvm import BridgeError
from fencepost.harness.java.kafka_code.measurement import Measurement
from fencepost.harness.java.kafka_code.parts import PARTS, packages_of
from fencepost.histories.errors import InputError
from fencepost.histories.text.plurals import count
from fencepost.model.configuration.releases import named_release


def load_code(
    code: str,
    baseline: str | None,
    excluded: Sequence[str],
    version: str | None,
    stored: KafkaCode | None,
    parts: tuple[Part, ...] | None = None,
    is_refactoring: bool = False,
) -> KafkaCode:
    """Return the code that the options name, after checking that the bridge fits it. Raises InputError.

    version: the value of --kafka-version.
    stored: the code of a stored run. It supplies the release, the exclusions, the parts and --refactoring, but no path.
    parts: those of --kafka-parts. With `()`, whole Kafka runs, and no bridge needs to fit.
    """
    is_bridged = parts != ()
    if is_version(code):
        if version is not None and _exact(version) != _exact(code) and not code.startswith(f"{version}."):
            raise InputError(f"--kafka-code {code}: --kafka-version is {version}; to compare, use --kafka-baseline")
        version = code
    elif stored is not None:
        if baseline is None and version is None and stored.baseline is not None:
            baseline = stored.baseline.name
            if not is_version(baseline):
                raise InputError(
                    f"the run's baseline is a path, which it does not load; add "
                    f"--kafka-baseline {shlex.quote(baseline)}"
                )
        version, excluded = version or stored.release, excluded or stored.excluded
        is_refactoring = is_refactoring or stored.is_refactoring
    if baseline is None and not is_version(code) and (baseline := version) is None:
        raise InputError(
            f"--kafka-code {code}: a build needs a baseline; add --kafka-version with the release that it is based on, "
            "or --kafka-baseline with that release or a build without your change"
        )
    if baseline is None and (excluded or is_refactoring):
        option = "--exclude-class" if excluded else "--refactoring"
        raise InputError(f"{option}: a release has no changed class; use it with --kafka-code PATH")
    if is_bridged:
        _check_releases(code, baseline, version)
    other = None if baseline is None else _build(baseline, "--kafka-baseline", version)
    build = _build(code, "--kafka-code", other and (other.release or other))
    release = _exact(version or _release_in(other or build)) if is_bridged else version_of(build)
    loaded = KafkaCode(build, release, other, tuple(excluded), is_refactoring=is_refactoring)
    if other is not None:
        check_exclusions([name for name in excluded if stored is None or name not in stored.excluded], build, other)
    if not is_bridged:
        return replace(loaded, parts=())
    if parts is None and stored is None:
        patched = tuple(
            part for part in Part if any(name.startswith(PARTS[part].packages) for name in _changed(loaded))
        )
        added = tuple(part for part in patched if part is not Part.CONTROLLER)
        loaded = replace(loaded, parts=patched or (Part.CONTROLLER,), added_parts=added)
    else:
        loaded = replace(loaded, parts=parts or (stored or loaded).parts)
    _check_fit(loaded)
    return loaded


def _check_releases(code: str, baseline: str | None, version: str | None) -> None:
    """Raise InputError for a release that no bridge fits, before it is fetched."""
    if version is not None:
        named_release(version, "kraft", "--kafka-code" if version == code else "--kafka-version")
    for name in (*code.split(os.pathsep), *(baseline or "").split(os.pathsep)):
        if is_version(name) and is_before(name, "4.0"):
            raise NoBridgeError(
                f"--kafka-code: the bridge does not fit Kafka {_exact(name)}; use 4.0.0 or later, or `{WHOLE_KAFKA}`"
            )


def _changed(code: KafkaCode) -> list[str]:
    """Return the changed classes that are not excluded, with slashes."""
    changes = (change for change in changes_of(code.build, code.baseline) if not change.is_excluded(code.excluded))
    return list(dict.fromkeys(change.outer_class.replace(".", "/") for change in changes))


def beyond_parts(code: KafkaCode) -> list[str]:
    """Return a sentence if a patch changes classes outside of all parts. A part may still call them."""
    outside = [name for name in _changed(code) if not name.startswith(packages_of(Part))]
    if not outside:
        return []
    others = f" and {count(len(outside) - 1, 'other class')}" if len(outside) > 1 else ""
    return [
        f"the patch changes {outside[0].rpartition('/')[2]}{others} outside of the parts that the simulation can run; "
        f"`{WHOLE_KAFKA} {shlex.quote(code.build.name)}` runs every module"
    ]


def is_beyond_all_parts(code: KafkaCode) -> bool:
    """Return whether a patch changes classes, and none that is in a part."""
    changed = _changed(code)
    return bool(changed) and not any(name.startswith(packages_of(Part)) for name in changed)


def _check_fit(code: KafkaCode) -> None:
    jvms = Measurement(code, packages_of(code.parts))
    for build, measured in ((code.baseline, jvms.baseline), (code.build, jvms.own)):
        if build is not None and measured is not None:
            try:
                for part in code.parts:
                    BridgedObject(PARTS[part].java_class, measured.jvm, Hits()).call(PARTS[part].first_input)
            except BridgeError as error:
                raise NoBridgeError(f"{build.words}: {error}") from None


def _exact(version: str) -> str:
    return version if version.count(".") > 1 else f"{version}.0"


def _release_in(build: Build) -> str:
    version = version_of(build)
    try:
        named_release(version, "kraft")
    except InputError:
        raise NoBridgeError(f"{build.name}: its version is {version}; add the nearest --kafka-version") from None
    return version


def _build(name: str, option: str, below: Build | str | None) -> Build:
    """Read a release, a path or a class path. A jar or a folder of classes goes before the build `below`."""
    path, entries, release = Path(name), list[Path](), None
    first, separator, others = name.partition(os.pathsep)
    if separator and not path.exists():
        return _before(first, _build(others, option, below), option)
    if is_version(name):
        name = release = _exact(name)
    elif not name or not path.exists():
        raise InputError(f"{option} {name}: there is no such file or folder; give a path, or a release such as 4.4.0")
    elif ":" in str(path.resolve()):
        raise InputError(f"{option} {name}: a Java class path cannot have a colon; move it")
    elif _is_whole(path):
        entries = entries_of(class_path_in(path))
    elif not classes_in([path]):
        raise InputError(
            f"{option} {name}: has no class of Kafka; give a distribution, a built source tree, a jar, "
            "or the folder that has org/apache/kafka"
        )
    elif below is None:
        raise InputError(f"{option} {name}: is only a part of Kafka; add --kafka-version for the rest")
    elif isinstance(below, Build):
        entries = [path.resolve(), *map(Path, below.entries)]
    else:
        entries, release = [path.resolve()], _exact(below)
    return build_of(name, entries, release)


def _before(name: str, rest: Build, option: str) -> Build:
    """Return the build that has a jar or a folder of classes before the rest."""
    if is_version(name) or _is_whole(Path(name)):
        raise InputError(f"{option} {name}: is all of Kafka, so {rest.name} would never run; give it last, or alone")
    entries = _build(name, option, rest).entries
    return build_of(f"{name}{os.pathsep}{rest.name}", [*map(Path, entries)], rest.release)


def _is_whole(path: Path) -> bool:
    """Return whether a folder is a source tree or a distribution."""
    return (path / "gradlew").exists() or any(path.glob("libs/kafka_*.jar"))

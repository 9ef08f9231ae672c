"""Write a stored run, simulated or in virtual time, as a test for pytest.

Whatever comes from the run is written as a Python literal, so it cannot become code.
"""

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import IO, Any

from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.runs.on_real_brokers import is_failure_lost
from fencepost.harness.results.runs.replay import stored_spec
from fencepost.harness.spec.given_settings import without_producer_fields
from fencepost.harness.spec.run_spec import TESTED_PROGRAM, RunSpec, is_local_build
from fencepost.histories.errors import InputError

_TEST = '''\
"""A regression test from a run of Fencepost. Take out the bug or the plugin, and it should pass."""

from dataclasses import replace

from fencepost import run, spec_from_data

BUGS = {bugs!a}
#: Known flaws of Kafka. None is the repaired model.
FLAWS = {flaws!a}
#: Paths from the directory in which pytest runs. These files are executed.
PLUGINS = {plugins!a}
{kafka_code}

def test_the_run_breaks_no_rule():
    spec = replace(spec_from_data(RUN, __file__), bugs=BUGS, flaws=FLAWS).with_plugins(PLUGINS){with_code}
    # A fixed method may decide as Kafka does here, so it only has to run.
    result = run(spec, is_one_of_many=True)
    broken = {{one.rule: one.message for checker in result.results for one in checker.violations}}
    assert result.verdict == "valid", str(broken or result.evidence.gaps)
    have_run = {{method.partition(".")[0] for method, calls in result.header.calls_of_changes.items() if calls}}
    untested = [change for plugin in spec.plugins for change in plugin.changes if change not in have_run]
    untested += [claim.subject for claim in result.claims if claim.kind == "plugin-fault" and not claim.confirmed]
    untested += [name for name, has_run in (result.header.changed_lines or {{}}).items() if not has_run]
    assert not untested, "these parts of the plugin or the patch never ran"


RUN = {{
{data}}}
'''
_KAFKA_CODE = """\
#: A release or a path, whose classes are executed; its baseline; and the changed classes and methods that need not run.
KAFKA_CODE = {!a}
"""
_WITH_CODE = "\n    spec = spec.with_kafka_code(*KAFKA_CODE)"
#: These fields of a spec are constants of the test, or do not affect the run.
_ELSEWHERE = ("bugs", "flaws", "plugins", "sources")


def spec_for_test(run_directory: Path) -> RunSpec:
    """Read the spec of a stored run. Raises InputError if a test cannot repeat that run."""
    if stored_report(run_directory).application is not None:
        raise InputError(f"{run_directory}: {TESTED_PROGRAM}")
    spec = stored_spec(run_directory)
    if is_local_build(spec):
        raise InputError(f"{run_directory}: this run used a folder with Kafka, and a test can name only a release")
    if spec.user_rules and not spec.plugins:
        raise InputError(f"{run_directory}: its own rules were not stored; put them into a plugin, and run it again")
    if is_failure_lost(run_directory):
        raise InputError(
            f"{run_directory}: this failure is of another version of the model, so its test might pass; "
            "find it again with `fencepost campaign --schedule`, and convert that run"
        )
    return spec


def write_regression_test(spec: RunSpec, file: IO[str]) -> None:
    """Write a test that repeats the run, and passes only if that is VALID."""
    spec = replace(spec, expects_failure=False)
    data = {name: value for name, value in spec.to_data().items() if name not in _ELSEWHERE}
    data["workload"] = without_producer_fields(spec)
    plugins = tuple(plugin.file for plugin in spec.plugins)
    flaws = None if spec.flaws is None else tuple(spec.flaws)
    of_code = {"kafka_code": "", "with_code": ""}
    if (code := spec.kafka_code) is not None:
        arguments = code.build.name, code.baseline and code.baseline.name, code.excluded
        of_code = {"kafka_code": _KAFKA_CODE.format(arguments), "with_code": _WITH_CODE}
    file.write(_TEST.format(bugs=tuple(spec.bugs), flaws=flaws, plugins=plugins, data=_entries(data), **of_code))


def _entries(data: Mapping[str, Any]) -> str:
    """Return the entries of a dictionary's literal, with a line for each fault and each operation."""
    lines = []
    for name, value in data.items():
        if name in ("faults", "workload") and value and not isinstance(value, str):
            lines += [f"{name!a}: [", *(f"    {item!a}," for item in value), "],"]
        else:
            lines.append(f"{name!a}: {value!a},")
    return "".join(f"    {line}\n" for line in lines)

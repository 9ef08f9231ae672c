"""--kafka-coverage, for `run`, `campaign` and `real kafka`."""

from collections.abc import Iterable, Mapping
from pathlib import Path

from fencepost.harness.java.kafka_code.choice import KafkaCode
from fencepost.harness.runtime.text.plain import remark
from fencepost.histories.errors import InputError


def write_coverage(folder: Path | None, code: KafkaCode | None, probes: Iterable[Mapping[str, str]]) -> None:
    """Write the coverage of the runs with these probes, if a folder is given. A failure does not change the verdict."""
    if folder is None or code is None:
        return
    from fencepost.harness.java.kafka_code.coverage.hits import Hits
    from fencepost.harness.java.kafka_code.coverage.report import write_report
    from fencepost.harness.java.kafka_code.parts import reported_packages

    hits = Hits()
    for of_run in probes:
        hits.add(Hits.from_data(of_run))
    try:
        remark(write_report(code, reported_packages(code.parts), hits, folder))
    except InputError as error:
        remark(str(error))

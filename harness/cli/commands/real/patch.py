"""The options of `fencepost real kafka --virtual-time` that give it a patch."""

from dataclasses import replace

from fencepost.harness.cli.commands.real.servers import RealKafkaOptions, with_patch
from fencepost.harness.cli.options import refuse
from fencepost.harness.kafka_code.builds import home_of, load_code
from fencepost.harness.kafka_code.choice import KafkaCode
from fencepost.harness.kafka_code.coverage.report import check_folder


def with_given_code(options: RealKafkaOptions) -> tuple[RealKafkaOptions, KafkaCode | None]:
    """Return the options with the release or the folder that --kafka-code is based on, and that code.

    Raises InputError.
    """
    if options.kafka_code is None:
        refuse(("kafka_baseline", "exclude_class", "refactoring", "kafka_coverage"), "needs --kafka-code")
        return options, None
    refuse(["kafka_home"], "cannot be used with --kafka-code; name the build without your patch in --kafka-baseline")
    version = options.kafka_version and with_patch(options.kafka_version)
    code = load_code(
        options.kafka_code, options.kafka_baseline, options.exclude_class, version, None, (), options.refactoring
    )
    if options.kafka_coverage is not None:
        check_folder(options.kafka_coverage)
        code = replace(code, reports_coverage=True)
    release = code.build.release
    return replace(options, kafka_version=release, kafka_home=None if release else home_of(code)), code

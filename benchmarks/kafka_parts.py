"""Measures what a seed costs with each part of Kafka's own code, and with all of them, against the model.

    python -m benchmarks.kafka_parts [--seeds N] [--seed FIRST] [--release VERSION]

The variants take turns with the seeds of a campaign. The CPU time covers the simulation, the checkers and the JVM with
its start, but not the extra runs that examine a failure. It needs JDK 25 and Maven.
"""

import argparse
import os
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.java.kafka_code.choice import Part
from fencepost.harness.java.kafka_code.measurement import Measurement
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.spec.run_spec import RunSpec

_MODEL = "model"


def _jvm_seconds(spec: RunSpec) -> float:
    """End the JVM of a spec, and return its CPU time."""
    if spec.kafka_code is None:
        return 0
    before_s = sum(os.times()[2:4])
    Measurement(spec.kafka_code).own.jvm.close()
    return sum(os.times()[2:4]) - before_s


def main(arguments: Sequence[str] | None = None) -> None:
    """Print a line for the model, for each part, and for all parts."""
    parser = argparse.ArgumentParser(description="Measure the cost of Kafka's own code against the model.")
    parser.add_argument("--seeds", type=int, default=20)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--release", default="4.4.0")
    options = parser.parse_args(arguments)
    model = RunSpec(options.seed, draws_cluster=True).with_release(options.release)
    variants = {_MODEL: model} | {name: model.with_kafka_code(options.release, parts=name) for name in (*Part, "all")}
    python_s, calls = dict.fromkeys(variants, 0.0), Counter[str]()
    for seed in range(options.seed, options.seed + options.seeds):
        for name, spec in variants.items():
            began_s = time.process_time()
            with infrequent_gc():
                run = CheckedExecution(replace(spec, seed=seed), None, is_one_of_many=True)
                run.advance()
                if (crash := run.concluded().crash) is not None:
                    parser.exit(1, f"seed {seed} with {name}: {crash.details}\n")
            python_s[name] += time.process_time() - began_s
            calls[name] += run.execution.code_activity.decisions if run.execution.code_activity else 0
    print(f"{'For each seed':<14}{'Python':>8}{'JVM':>8}{'Calls':>8}{'Ratio':>7}")
    for name, spec in variants.items():
        jvm_s, seeds = _jvm_seconds(spec), options.seeds
        print(
            f"{name:<14}{python_s[name] / seeds:6.2f} s{jvm_s / seeds:6.2f} s{calls[name] // seeds:8,}"
            f"{(python_s[name] + jvm_s) / python_s[_MODEL]:7.1f}"
        )


if __name__ == "__main__":
    main()

"""Measures `exec --skip-waits` against real time: the whole command, for pipelines with default timeouts.

    python -m benchmarks.skip_waits [--clients NAME...]
    python -m benchmarks.skip_waits --verdicts 100

Use an idle machine. The runs in real time sleep, so those of one client overlap; the others run one at a time. Java
needs javac and Maven, and KafkaJS npm. `--verdicts` counts the verdicts of that many runs with skipped waits instead,
the second half beside a busy loop for each CPU. The pipelines are correct.
"""

import argparse
import contextlib
import itertools
import json
import os
import shlex
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.java.distributions import java_command, kafka_artifacts

CLIENTS = ("confluent-kafka", "kafka-python", "java", "kafkajs")
_SCENARIOS = ("crash-after-commit", "zombie", "outage")
_MORE_SCENARIOS = ("lost-ack", "leader-crash", "crash-before-commit", "deploy")
_PIPELINES = Path(__file__).with_name("pipelines")
_KAFKA, _KAFKAJS = "4.4.0", "kafkajs@2.2.4"
_OPTIONS = "--json --topic orders:3 --topic invoices:3 --pipeline orders:invoices --allow duplicates --until-caught-up"
#: Between the starts of runs that overlap, so that they do not compete for a CPU.
_GAP_S = 6


class Measured(NamedTuple):
    """One command.

    why: the first reason against VALID, or nothing.
    """

    verdict: str
    why: str
    seconds: float


def built(client: str, folder: str) -> list[str]:
    """Return the command of a client's pipeline, after building it in this folder."""
    if client == "java":
        jars = [jar for name in ("kafka-clients", "slf4j-api") for jar in kafka_artifacts(_KAFKA).glob(f"{name}-*")]
        class_path = os.pathsep.join([folder, *map(str, jars)])
        subprocess.run(["javac", "-cp", class_path, "-d", folder, _PIPELINES / "WithJava.java"], check=True)
        return java_command(class_path, "WithJava")
    if client == "kafkajs":
        subprocess.run(["npm", "install", "--silent", "--prefix", folder, _KAFKAJS], check=True)
        return ["node", shutil.copy(_PIPELINES / "with_kafkajs.js", folder)]
    return [sys.executable, str(_PIPELINES / f"with_{client.replace('-', '_')}.py")]


def measure(command: Sequence[str], *options: str) -> Measured:
    """Run a pipeline with these further options of `exec`."""
    setup = shlex.join([sys.executable, str(_PIPELINES / "orders.py")])
    words = [sys.executable, "-m", "fencepost", "exec", *_OPTIONS.split(), "--setup", setup, *options, "--", *command]
    variables = os.environ | {"PYTHONDONTWRITEBYTECODE": ""}  # an installation has its bytecode
    with tempfile.TemporaryDirectory() as folder:
        began_s = time.monotonic()
        done = subprocess.run(words, cwd=folder, env=variables, capture_output=True, text=True)
        seconds = time.monotonic() - began_s
    if not done.stdout:
        sys.exit(done.stderr)
    data = json.loads(done.stdout)
    why = next((one["message"] for one in (*data["violations"], *data["gaps"])), "")
    return Measured(data["verdict"], why, seconds)


def _compare(client: str, command: Sequence[str]) -> None:
    with ThreadPoolExecutor() as pool:
        started = []
        for scenario in _SCENARIOS:
            started.append(pool.submit(measure, command, "--schedule", scenario))
            time.sleep(_GAP_S)
    gains = []
    for scenario, future in zip(_SCENARIOS, started, strict=True):
        before_s = sum(os.times()[2:4])
        real, skipped = future.result(), measure(command, "--schedule", scenario, "--skip-waits")
        gains.append(real.seconds / skipped.seconds)
        print(
            f"  {scenario:<19}{real.seconds:4.0f} s {real.verdict}, skipped {skipped.seconds:4.1f} s "
            f"{skipped.verdict} ({sum(os.times()[2:4]) - before_s:.1f} CPU-s)"
        )
    print(f"{client}: median {statistics.median(gains):.1f} times faster, at load {os.getloadavg()[0]:.1f}", flush=True)


@contextlib.contextmanager
def _busy_loops(number: int) -> Iterator[None]:
    with contextlib.ExitStack() as running:
        for _ in range(number):
            loop = f"import os\nwhile os.getppid() == {os.getpid()}: pass"
            running.callback(running.enter_context(subprocess.Popen([sys.executable, "-c", loop])).kill)
        yield


def _count_verdicts(commands: Mapping[str, Sequence[str]], runs: int) -> None:
    cases = itertools.cycle(itertools.product((*_SCENARIOS, *_MORE_SCENARIOS), commands))
    for loops, number in ((0, runs // 2), (os.cpu_count() or 1, runs - runs // 2)):
        verdicts = Counter[str]()
        with _busy_loops(loops):
            for scenario, client in itertools.islice(cases, number):
                one = measure(commands[client], "--schedule", scenario, "--skip-waits")
                verdicts[one.verdict] += 1
                print(f"  {client} {scenario}: {one.verdict} in {one.seconds:.0f} s {one.why}", flush=True)
        print(f"beside {loops} busy loops: {dict(verdicts)}")


def main(arguments: Sequence[str] | None = None) -> None:
    """Print a line for each run, and a summary for each client or each half."""
    parser = argparse.ArgumentParser(description="Measure exec --skip-waits against real time.")
    parser.add_argument("--clients", nargs="+", choices=CLIENTS, default=CLIENTS)
    parser.add_argument("--verdicts", type=int, metavar="RUNS", help="count verdicts instead")
    options = parser.parse_args(arguments)
    with tempfile.TemporaryDirectory() as folder:
        commands = {client: built(client, folder) for client in options.clients}
        if options.verdicts:
            _count_verdicts(commands, options.verdicts)
            return
        for client, command in commands.items():
            _compare(client, command)


if __name__ == "__main__":
    main()

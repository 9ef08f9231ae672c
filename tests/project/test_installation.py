"""A wheel and a git URL, installed outside the checkout, run the README's examples. This needs a package index.

`make soak` tries the wheel, and `make soak-all` both.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
from suite.compiler import installed_with_compiler
from suite.documents import python_files
from suite.examples_budget import spread
from suite.locations import ROOT
from suite.plugged_pytest import draw_less

pytestmark = pytest.mark.soak

README = ROOT / "README.md"
UV = shutil.which("uv", path=os.pathsep.join([str(Path(sys.executable).parent), os.environ.get("PATH", "")]))
#: For each extra that users install, something that needs it and no other.
NEEDS = {
    "": "fencepost run --duration 1s && fencepost cluster --json",
    "real": "python -c 'import fencepost.harness.tools.real_time.kafka.managed.target, "
    "fencepost.harness.tools.real_time.zookeeper.target'",
    "dask": "fencepost campaign --dask local --jobs 1 --runs 1 --duration 2s --branches 0",
    "solver": "python -c 'from pysat.solvers import Minisat22; import fencepost.checkers.anomalies.transactions.exact'",
    "protobuf": "python -c 'from fencepost.harness.wire.payloads.protobuf import Format, PayloadSchema, encode; "
    'encode(PayloadSchema(Format.PROTOBUF, "message Order { optional int32 id = 1; }"), {"id": 1})\'',
    "report": "fencepost compare --partitions 10 --what topic-create --jobs 1 --plot plot.svg",
}
#: Those of Fencepost's own development.
OTHER_EXTRAS = {"dev", "bench", "site"}


class Installation:
    """A virtual environment in a folder outside the checkout. url: of the wheel, or of the repository."""

    def __init__(self, folder: Path, url: str) -> None:
        self.folder, self._url = folder, url
        kept = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "PYTEST"))}
        path = os.pathsep.join([str(folder / "venv" / "bin"), os.environ["PATH"]])
        self._environment = kept | {"PATH": path, "VIRTUAL_ENV": str(folder / "venv")}
        self.run(f"{UV} venv --python {sys.executable} venv")

    def install(self, extras: str, *others: str) -> None:
        """Install Fencepost with these extras, and remove every package that it does not need."""
        self.run(shlex.join([str(UV), "pip", "install", "--exact", f"fencepost[{extras}] @ {self._url}", *others]))

    def run(self, command: str, codes: tuple[int, ...] = (0,)) -> str:
        done = subprocess.run(
            ["sh", "-c", command],
            cwd=self.folder,
            env=self._environment,
            input="quit\n",
            capture_output=True,
            text=True,
            check=False,
        )
        assert (done.returncode in codes, "Traceback" in done.stderr) == (True, False), done.stdout + done.stderr
        return done.stdout


@pytest.fixture(scope="module", params=spread(1, ["wheel", "git"]))
def installed(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Installation:
    if UV is None or (request.param == "git" and not (ROOT / ".git").exists()):
        pytest.skip("it needs uv, and a git URL needs a repository")
    folder = tmp_path_factory.mktemp(request.param)
    if request.param == "git":
        return Installation(folder, f"git+{ROOT.as_uri()}")
    subprocess.run([UV, "build", "--quiet", "--python", sys.executable, "--out-dir", folder, ROOT], check=True)
    (wheel,) = folder.glob("*.whl")
    return Installation(folder, wheel.as_uri())


def test_every_extra_is_tried() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    assert {"", *project["optional-dependencies"]} - OTHER_EXTRAS == set(NEEDS)


@pytest.mark.parametrize("extra", NEEDS)
def test_an_extra_works_alone(installed: Installation, extra: str) -> None:
    installed.install(extra)
    # A cluster to which no client connects has tested nothing.
    output = installed.run(NEEDS[extra], (2,) if extra in ("", "wire") else (0,))
    assert extra not in ("", "wire") or '"bootstrap_servers"' in output
    assert str(installed.folder) in installed.run("python -c 'import fencepost.model as model; print(model.__file__)'")


@installed_with_compiler
def test_the_parts_in_c_work(installed: Installation) -> None:
    installed.install("")
    installed.run(shlex.join(["python", str(ROOT / ".ci" / "check-wheel")]))


def test_the_examples_of_the_readme(installed: Installation) -> None:
    installed.install(",".join(filter(None, NEEDS)), "aiokafka", "confluent-kafka")
    (installed.folder / "examples").symlink_to(ROOT / "examples")
    commands = re.findall(r"^(?: {4})?(?:\$ )?(fencepost run .*)", README.read_text(), re.MULTILINE)
    assert commands
    others = ["advise examples/shop/compose.yaml", "check examples/history.edn --model cas-register --initial 0"]
    for command in (*commands, *(f"fencepost {other}" for other in others)):
        output = installed.run(command, (1,))
        assert output.startswith("Change needed" if " advise " in command else "INVALID"), output

    shutil.copytree(ROOT / "examples" / "pipeline", installed.folder, dirs_exist_ok=True)
    options = "--topic orders:2 --setup 'python orders.py' --pipeline orders:invoices --schedule crash-after-commit"
    assert "NoSkippedInput" in installed.run(f"fencepost exec {options} -- python careless.py", (1,))
    assert "NoSkippedInput" in installed.run("echo why | fencepost debug")

    draw_less(installed.folder, max_examples=3)
    for number, source in enumerate(sources := python_files(README)):
        (installed.folder / f"test_readme_{number}.py").write_text(source)
    assert f"{len(sources)} passed" in installed.run("python -m pytest -q test_readme_*.py")


def test_a_users_project_with_the_usual_plugins(installed: Installation) -> None:
    installed.install("wire", "aiokafka", "pytest-cov", "pytest-xdist", "pytest-asyncio", "pytest-timeout", "freezegun")
    project = shutil.copytree(Path(__file__).with_name("users_project"), installed.folder / "project")
    options = "-n 2 --timeout 300 --cov shop --cov-branch --cov-report json --tb short"
    output = installed.run(f"cd project && pytest -q {options} checks.py", (1,))
    outcomes = sorted(re.findall(r"^(FAILED|ERROR) checks.py::(\w+)", output, re.MULTILINE))
    assert outcomes == [
        ("ERROR", "test_wrong_shared_cluster"),
        ("FAILED", "test_wrong_charges"),
        ("FAILED", "test_wrong_endless_loop"),
        ("FAILED", "test_wrong_log"),
    ], output
    for words in ("6 passed", "NoDuplicateWrite", "charged twice", "dropped order 3", "Timeout"):
        assert words in output, output
    (missing,) = json.loads((project / "coverage.json").read_text())["files"]["shop.py"]["missing_lines"]
    assert "NotImplementedError" in (project / "shop.py").read_text().splitlines()[missing - 1]

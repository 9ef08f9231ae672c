"""Our reader of Compose against `docker compose config`, on generated projects. That program needs no engine."""

import json
import os
import shlex
import subprocess
from pathlib import Path
from random import Random

import pytest
from suite.prerequisites import compose_command, require

from fencepost.harness.options.formats.compose.interpolation import UNSET
from fencepost.harness.options.formats.compose.project import default_files, read_project, sources_of
from fencepost.harness.options.formats.yaml_tree import at

pytestmark = pytest.mark.conformance

NAMES = "ABCD"
TEXTS = (
    *("plain", "two words", "", "$A", "x${B}y", "${C:-d}", "${D-d}", "${A:+alt}", "${B+alt}", "${D:-${A:-deep}}"),
    *("$$A", "a=b", "a#b"),
)
IN_DOTENV = (
    *TEXTS,
    *("'$A # kept'", '"$B # kept" # dropped', "a#b # dropped", '"first\nlast=="', "'first\nlast='", "  padded  "),
    *(r'"a\nb\t\"c\" \$A \\ \x"', r"'it\'s \n'", r"back\nslash", "it's", '""', " # no comment"),
)


class Generator:
    """Writes one project that Compose accepts."""

    def __init__(self, seed: int, root: Path) -> None:
        self.random = Random(seed)
        self.root = root

    def some(self, items, most=3):
        return self.random.sample(list(items), self.random.randint(1, min(most, len(items))))

    def maybe(self, text, chance=0.5):
        return text if self.random.random() < chance else ""

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def dotenv(self):
        forms = ("{}={}\n", "{}={}\n", "export {}={}\n", "{} = {}\n", "{}: {}\n", "# it's\n\n{}={}\r\n", "{}\n")
        return "".join(
            self.random.choice(forms).format(name, self.random.choice(IN_DOTENV)) for name in self.some(NAMES)
        )

    def variables(self, has_tags):
        pairs = {name: self.random.choice((*TEXTS, "${COMPOSE_PROJECT_NAME}", None, None)) for name in self.some(NAMES)}
        if self.maybe("list"):
            return json.dumps([name if value is None else f"{name}={value}" for name, value in pairs.items()])
        tag = "!reset " if has_tags else ""
        return "{" + ", ".join(f"{name}: {self.maybe(tag, 0.2)}{json.dumps(pairs[name])}" for name in pairs) + "}"

    def service(self, name, *lines, has_tags=False):
        choice = self.random.choice
        volumes = [
            choice([f"./host:{path}:ro", f"data:{path}", path, {"type": "bind", "source": "./long", "target": path}])
            for path in self.some(["/logs", "/config"])
        ]
        files = ["one.env", {"path": "two.env"}, {"path": "gone.env", "required": False}]
        keys = {
            "env_file": choice(["one.env", self.some(files)]),
            "command": choice(["run 'a b' ${E:-e}", ["run", choice(TEXTS) + "."]]),
            "ports": self.some(["80:80", "81:80", "127.0.0.1:82:82/udp", 83, {"target": 84, "published": "${E:-8}"}]),
            "volumes": volumes,
            "profiles": self.some(["tools", "large"], 1),
            "depends_on": choice([self.some(["db", "cache"]), {"db": {"condition": "service_completed_successfully"}}]),
            "deploy": {"replicas": choice([0, 2, "${E:-3}"])},
        }
        texts = {key: json.dumps(value) for key, value in keys.items()}
        texts["environment"] = self.variables(has_tags)
        texts["build"] = choice(["./app", f"{{context: ., args: {self.variables(False)}}}"])
        for key in self.some(texts, 7):
            is_tagged = has_tags and "!" not in texts[key] and self.maybe("tag", 0.3)
            lines += (f"{key}: {choice(['!reset ', '!override ']) if is_tagged else ''}{texts[key]}",)
        return f"  {name}:\n" + "".join(f"    {line}\n" for line in lines)

    def project(self):
        choice = self.random.choice
        for folder in (".", "part", "common", "deploy"):
            for name in ("one.env", "two.env", *filter(None, [self.maybe(".env", 0.7)])):
                self.write(f"{folder}/{name}", self.dotenv())
        self.write("common/base.yaml", "services:\n" + self.service("base", "image: base"))
        self.write("part/first.yaml", "services:\n" + self.service("part", "image: part:${E:-1}"))
        self.write("part/second.yaml", "services:\n" + self.service("part", has_tags=True))
        main = choice(["compose.yaml", "docker-compose.yml", "deploy/stack.yaml"])
        up = "../" * main.count("/")
        entry = {"path": [f"{up}part/first.yaml", f"{up}part/second.yaml"][: choice([1, 2])]}
        entry |= choice([{}, {"env_file": f"{up}part/two.env"}, {"project_directory": f"{up}common"}])
        extends = choice(["first", f"{{file: {up}common/base.yaml, service: base}}"])
        self.write(
            main,
            self.maybe("name: shop\n")
            + f"include: [{json.dumps(choice([entry, entry, entry['path'][0]]))}]\nvolumes: {{data: }}\n"
            + "services:\n  db: {image: db}\n  cache: {image: cache}\n"
            + self.service("first", "image: first")
            + self.service("second", f"extends: {extends}", has_tags=True),
        )
        overrides = self.some(["compose.override.yaml", "docker-compose.override.yml", "common/production.yaml"])
        for file in overrides:
            changed = [self.service(name, has_tags=True) for name in self.some(["first", "second", "part"])]
            self.write(file, "services:\n" + "".join(changed))
        files = self.maybe(f"COMPOSE_FILE={':'.join([main, *overrides])}\n", 1 if up else 0.3)
        profiles = self.maybe(f"COMPOSE_PROFILES={choice(['tools', 'tools,large', '*'])}\n", 0.7)
        self.write(".env", self.dotenv() + self.maybe("E=5\n") + files + profiles)


@pytest.fixture(scope="module")
def compose() -> list[str]:
    require("compose")
    return compose_command()


def ours(project):
    def plain(text):
        return UNSET.sub("", text)

    found = {}
    for service in filter(project.is_active, project.services.values()):
        command = service.keys.get("command") or []
        found[service.name] = {
            "image": service.keys["image"],
            "environment": {item.name: plain(item.value) for item in service.environment},
            "command": shlex.split(command) if isinstance(command, str) else list(map(plain, command)),
            "ports": set(map(tuple, service.ports)),
            "volumes": {mount.target: str(mount.path or mount.source) for mount in service.volumes},
            "needs": {name: at(service.keys, "depends_on", name, "condition") for name in service.needs},
            "replicas": service.replicas,
            "context": service.context and str(service.context),
            "arguments": {name: plain(value) for name, value in service.variables_at("build", "args").items()},
        }
    return found


def theirs(printed):
    def with_values(variables):
        return {name: value for name, value in (variables or {}).items() if value is not None}

    return {
        name: {
            "image": keys["image"],
            "environment": with_values(keys.get("environment")),
            "command": keys.get("command") or [],
            "ports": {
                (str(port["target"]), port.get("published", ""), port.get("host_ip", ""), port["protocol"])
                for port in keys.get("ports", ())
            },
            "volumes": {mount["target"]: mount.get("source", "") for mount in keys.get("volumes", ())},
            "needs": {other: entry["condition"] for other, entry in keys.get("depends_on", {}).items()},
            "replicas": keys.get("deploy", {}).get("replicas", 1),
            "context": at(keys, "build", "context"),
            "arguments": with_values(at(keys, "build", "args")),
        }
        for name, keys in json.loads(printed.replace("$$", "$"))["services"].items()
    }


@pytest.mark.parametrize("seed", range(int(os.environ.get("FENCEPOST_CONFORMANCE") or 150)))
def test_a_project_is_read_as_compose_reads_it(compose: list[str], seed: int, tmp_path: Path) -> None:
    Generator(seed, tmp_path).project()
    shell = {name: os.environ[name] for name in ("PATH", "HOME") if name in os.environ}
    done = subprocess.run(
        [*compose, "config", "--format=json"], cwd=tmp_path, env=shell, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr.splitlines()[-1]
    sources = [source for path in default_files(tmp_path) for source in sources_of(path, path.read_text())]
    assert ours(read_project(sources, home=tmp_path)) == theirs(done.stdout)
    assert ours(read_project(sources_of(tmp_path / "piped" / "output", done.stdout))) == theirs(done.stdout)

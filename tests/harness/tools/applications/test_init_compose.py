"""`exec --init`: which containers of a Compose project it keeps, and how it refers to the files of variables."""

import json
import subprocess
import tomllib
from pathlib import Path

import pytest
from suite.command_line import in_process

from fencepost.harness.tools.applications.deployment.config_file import read_config
from fencepost.harness.tools.applications.deployment.variables import VARIABLE_KEYS, environment_of
from fencepost.harness.tools.applications.discovery.dockerfile import parse_dockerfile
from fencepost.harness.tools.applications.processes.output_tail import hiding, secrets_of, without_passwords
from fencepost.histories.errors import InputError

SERVERS = """services:
  kafka: {image: apache/kafka}
  db: {image: postgres, ports: ["5433:5432"]}
"""
FILE = Path("fencepost.toml")


@pytest.fixture(autouse=True)
def _installed_servers(monkeypatch, tmp_path_factory):
    """These tests start no server, so a program that fails stands in for each."""
    folder = tmp_path_factory.mktemp("servers")
    for name in ("initdb", "psql", "redis-server", "redis-cli"):
        (folder / name).write_text("#!/bin/sh\nexit 1\n")
        (folder / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(folder), prepend=":")


@pytest.fixture
def fencepost(monkeypatch, capfd, tmp_path):
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capfd)


@pytest.fixture
def init(fencepost):
    def run(files, *options):
        for name, text in {"Dockerfile": "FROM python\nCMD work", **files}.items():
            Path(name).parent.mkdir(exist_ok=True)
            Path(name).write_text(text)
        code, out, err = fencepost("exec", "--init", "--json", *options)
        assert code == 0, err
        return tomllib.loads(FILE.read_text()), json.loads(out)

    return run


def test_a_service_gets_the_values_of_files_that_the_draft_only_names(init):
    written, printed = init(
        {
            ".env": "PING=http://x/planted-1\nword='planted 2'\nARG=planted3\nOTHER=planted4\nMORE=planted5 planted6",
            "app.env": 'PEM="planted7\nplanted8=="\nCOPY=$OTHER\nTEXT={instance}\n'
            "KAFKA_BROKERS=kafka:9092\nPATH=/planted",
            "Dockerfile": "FROM python\nARG GIVEN\nENV BUILT=$GIVEN",
            "compose.yaml": SERVERS
            + """  app:
    build: {context: ., args: ["GIVEN=${ARG}"]}
    command: [printf, "%s|", "-w=${word}"]
    env_file: app.env
    environment: [PING, "BOTH=tcp://kafka:9092/${ARG}"]
  split: {build: ., command: "printf '%s|' $MORE"}""",
        }
    )
    assert "planted" not in FILE.read_text() + str(printed)
    services = read_config(FILE, is_watched=True).services
    variables = services["app"]["environment"].filled({"FENCEPOST_KAFKA": "h:1", "FENCEPOST_INSTANCE": "0"})
    assert variables.pop("PATH") != "/planted"
    assert variables == {
        "PEM": "planted7\nplanted8==",
        "COPY": "planted4",
        "TEXT": "{instance}",
        "BUILT": "planted3",
        "PING": "http://x/planted-1",
        "BOTH": "tcp://h:1/planted3",
        "word": "planted 2",
        **dict.fromkeys(("KAFKA_BROKERS", "KAFKA_BOOTSTRAP_SERVERS"), "h:1"),
    }
    assert "planted7\nplanted8==" in services["app"]["environment"].secrets
    for name, output in ("app", b"-w=planted 2|"), ("split", b"planted5|planted6|"):
        variables = services[name]["environment"].filled({})
        assert subprocess.check_output(written["service"][name]["command"], shell=True, env=variables) == output


def test_the_login_of_a_database_and_a_token_beside_an_address_stay_in_their_file(init):
    written, _ = init(
        {
            ".env": "POSTGRES_USER=planted\nHOOK=http://db:5432/0a1b2c3d-0a1b-0a1b-0a1b-00000planted",
            "compose.yaml": "services: {db: {image: postgres, env_file: .env}, app: {build: ., env_file: .env}}",
        }
    )
    assert "planted" not in FILE.read_text()
    assert written["dependency"]["db"].items() >= {"user": "${POSTGRES_USER}", "variables-file": [".env"]}.items()


def test_a_run_gives_the_files_to_the_setup_and_the_service(init, fencepost):
    compose = """services:
      job: {build: ., env_file: own.env, environment: [B], command: "sh -c 'echo $$A $$B > job'"}
      app:
        build: .
        env_file: own.env
        command: sh -c 'echo $$A $$B $$FENCEPOST_INSTANCE > app'
        depends_on: {job: {condition: service_completed_successfully}}"""
    init({"compose.yaml": compose, ".env": "B=planted2", "own.env": "A=planted1\nFENCEPOST_INSTANCE=planted"})
    assert "planted" not in FILE.read_text()
    FILE.write_text("\n".join(line for line in FILE.read_text().splitlines() if "???" not in line))
    assert "not replaced" not in fencepost("exec", "--brokers=1", "--controllers=1")[1]
    assert (Path("job").read_text(), Path("app").read_text()) == ("planted1 planted2\n", "planted1 0\n")


PROJECT = (
    SERVERS
    + """  worker:
    build: ..
    environment: {API_HOST: api, API_PORT: 80, DB: "postgres://host.docker.internal:5433/x", TOPIC_CHECK: "false"}
    depends_on: {files: {}, seed: {condition: service_completed_successfully}, wipe: {required: false}}
    ports: [80]
    stop_signal: SIGINT
  api: {build: .., command: serve}
  files: {image: minio/minio, environment: {MINIO_NOTIFY_KAFKA_BROKERS: "kafka:9092"}}
  seed: {build: .., command: seed, depends_on: [schema]}
  schema: {image: migrate/migrate, volumes: ["../sql:/m"], command: -path /m up}
  grants: {image: postgres, command: psql -h db -f /grants}
  mailer: {image: shop/mailer, command: run, environment: {KAFKA: "kafka:9092"}}
  wipe: {build: .., command: wipe, profiles: [tools]}
  checks: {build: .., command: pytest}
"""
)


@pytest.mark.parametrize(
    ("options", "services", "dependencies", "setup"),
    [
        ([], ["worker", "api", "mailer"], ["db", "files"], ["schema", "seed", "grants"]),
        (["--service=worker"], ["worker", "api"], ["db", "files"], ["schema", "seed", "grants"]),
        (["--service=wipe"], ["wipe"], [], []),
    ],
)
def test_each_container_is_kept_or_named(init, options, services, dependencies, setup):
    _, printed = init({"deploy/shop.yaml": PROJECT}, "--compose-file=deploy/shop.yaml", *options)
    assert [printed[key] for key in ("services", "dependencies", "setup")] == [services, dependencies, setup]
    left_out = [name for line in printed["left_out"] for name in line.partition(":")[0].split(", ")]
    assert len({*services, *dependencies, *setup, *left_out}) == 11


def test_what_cannot_be_started_is_asked_for(init):
    written, printed = init({"deploy/shop.yaml": PROJECT, ".env": "COMPOSE_FILE=deploy/shop.yaml", "sql/1.up.sql": ""})
    worker = written["service"]["worker"]
    asked = [written["setup"], written["dependency"]["files"]["address"], written["service"]["mailer"]["command"]]
    assert all(text.startswith("??? ") for text in (*asked, worker["stop_signal"], worker["environment"]["API_PORT"]))
    assert "the SQL of sql" in written["setup"]
    assert (worker["environment"]["DB"], printed["topics"]) == ("postgres://{db_host}:{db_port}/x", [])
    assert worker["hosts"]["files:9000"] == "{files}"


def test_sharing_the_brokers_file_makes_no_broker(init):
    compose = "services: {kafka: {image: apache/kafka, env_file: .env}, app: {build: ., env_file: .env}}"
    written, _ = init({"compose.yaml": compose, ".env": "KAFKA_PROCESS_ROLES=broker\nKAFKA_NODE_ID=1"})
    assert written["service"]["app"]["command"] == "work"


@pytest.mark.parametrize(
    ("options", "words"),
    [
        (["--init", "--service=kafak"], "did you mean kafka"),
        (["--init", "--compose-file=gone"], "gone: it cannot be read"),
        (["--init", "--service=db", "--", "true"], "give one of them"),
        (["--service=db"], "use it with --init"),
    ],
)
def test_a_wrong_option_gets_one_line(fencepost, options, words):
    Path("compose.yaml").write_text(SERVERS)
    code, _, err = fencepost("exec", *options)
    assert (code, words in err, FILE.exists()) == (254, True, False)


def test_a_dockerfile_is_read_as_docker_builds_it():
    text = """ARG KIND=none
FROM python AS base
ARG ROLE=reader TITLE="a b"
ENV ROLE=$ROLE TITLE=$TITLE PLAIN='$ROLE'
RUN python <<END
from x import y
END
CMD ["inherited"]
STOPSIGNAL SIGINT
FROM $KIND
ENTRYPOINT ["run"]"""
    stage = parse_dockerfile(text, Path(), None, {"KIND": "base", "ROLE": "writer"}, {})
    assert (stage.base, stage.words, stage.stop_signal) == ("python", ["run"], "SIGINT")
    assert stage.environment == {"ROLE": "writer", "TITLE": "a b", "PLAIN": "$ROLE"}


def test_a_rewired_value_takes_no_other_value_of_its_file_along(init):
    variables = 'TAG=planted1\nURL=tcp://kafka:9092/$TAG\nNET=10.0.0.0/8\nALL={"at": "kafka:9092", "k": "planted2"}'
    written, _ = init({"own.env": variables, "compose.yaml": SERVERS + "  app: {build: ., env_file: own.env}"})
    assert "planted" not in FILE.read_text()
    assert written["service"]["app"]["replace"]["ALL"] == {"kafka:9092": "{kafka}"}
    found = read_config(FILE, is_watched=True).services["app"]["environment"].filled({"FENCEPOST_KAFKA": "h:1"})
    assert (found["URL"], found["NET"]) == ("tcp://h:1/planted1", "10.0.0.0/8")


@pytest.mark.parametrize("given", ["env_file: .env", "environment: [VALUE]", "command: work $VALUE"])
@pytest.mark.parametrize(
    ("value", "wanted"),
    [
        ("-b kafka:9092 -P planted mykafka:9092", "-b k:1 -P planted mykafka:9092"),
        ("SERVER=db:5432;PWD={planted}", "SERVER=d:2;PWD={planted}"),
        ("port=5432 host=db application_name=planted", "port=2 host=d application_name=planted"),
        ("postgres://db:planted@db/planted", "postgres://db:planted@d:2/planted"),
        ("redis://:planted@cache:6379/0", "redis://c:3/0"),
    ],
)
def test_only_the_address_in_a_value_of_a_file_is_written(init, given, value, wanted):
    compose = SERVERS + f"  cache: {{image: redis}}\n  app: {{build: ., {given}}}"
    written, printed = init({".env": f"VALUE={value}\nALERT_TOPIC=planted", "compose.yaml": compose})
    assert "planted" not in FILE.read_text() + str(printed)
    servers = {"DB_HOST": "d", "DB_PORT": "2", "CACHE_HOST": "c", "CACHE_PORT": "3"}
    of_run = {"FENCEPOST_KAFKA": "k:1"} | {f"FENCEPOST_DEPENDENCY_{name}": text for name, text in servers.items()}
    table = {
        key: read(written["service"]["app"][key])
        for key, read in VARIABLE_KEYS.items()
        if key in written["service"]["app"]
    }
    environment = environment_of(table, Path())
    assert environment.filled(of_run)["VALUE"] == wanted
    with hiding(environment.secrets):
        assert b"planted" not in without_passwords(wanted.encode())
    Path(".env").write_text("VALUE=elsewhere:1")
    with pytest.raises(InputError, match="write its present address"):
        environment_of(table, Path())


@pytest.mark.parametrize(
    ("name", "value", "is_masked"),
    [("TABLE", "sensor_readings", False), ("DB_PASS", "sensor_readings", True), ("TABLE", "sensor_read1ngs", True)],
)
def test_letters_and_underscores_are_masked_only_under_the_name_of_a_secret(name, value, is_masked):
    assert bool(secrets_of(name, value)) == is_masked

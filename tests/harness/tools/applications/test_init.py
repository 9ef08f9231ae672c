"""`exec --init`: from a project's files, and with a sample."""

import json
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest
from suite.command_line import Command, in_process

from fencepost.harness.tools.applications.dependencies.own_server import free_port
from fencepost.harness.tools.applications.discovery import project_file, wiring
from fencepost.harness.tools.applications.discovery.candidates import candidates_in
from fencepost.harness.tools.applications.discovery.updating import SIGNATURE, update
from fencepost.harness.tools.applications.processes.fixed_hosts import can_redirect
from fencepost.harness.tools.applications.virtual.launch import close_fork_servers

COMPOSE = """
services:
  broker: {image: "bitnami/kafka:3.9", environment: [KAFKA_CFG_ADVERTISED_LISTENERS=IN://broker:29092]}
  topics: {image: "bitnami/kafka:3.9", command: kafka-topics.sh --create --topic paid --partitions 3}
  ui: {image: provectuslabs/kafka-ui, environment: {KAFKA_CLUSTERS_0_BOOTSTRAPSERVERS: "broker:29092"}}
  postgres: {image: postgres, environment: {POSTGRES_PASSWORD: "${DB_PASSWORD}"}}
  cache: {image: "redis:7"}
  legacy: {image: mysql}
  billing:
    build: {context: ., target: run}
    restart: on-failure:4
    env_file: .env
    environment:
      KAFKA_HOST: broker
      KAFKA_PORT: 29092
      INPUT_TOPIC: orders
      OUTPUT_TOPIC: paid
      DLQ_TOPIC: failed
      DATABASE_URL: postgres://postgres:${DB_PASSWORD}@postgres:5432/postgres
      LEGACY: root:hunter3@tcp(legacy:3306)/x
      GREETING: "say ${STRIPE_KEY}"
  mailer: {build: ., command: touch started, depends_on: [cache]}
  audit: {build: ., command: java -jar /app/audit.jar}
"""
DOCKERFILE = """FROM python AS base
WORKDIR /app
COPY src/ .
ENV PATH=/venv/bin:$PATH \\
    LEVEL=info
FROM base AS run
CMD python /app/main.py
FROM base
"""
SERVICE = """
import asyncio, json, logging, os
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

async def main():
    host, port = os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(":")
    if not os.path.exists(mark := os.environ["FENCEPOST_RUN_DIR"] + "/started"):
        raise SystemExit(open(mark, "w").write("1"))
    servers = {"bootstrap_servers": f"{host}:{port}"}
    async with AIOKafkaProducer(**servers) as producer, AIOKafkaConsumer("in", **servers, group_id="g") as consumer:
        async for record in consumer:
            try:
                number = json.loads(record.value)["order"]["orderId"]
            except KeyError:
                logging.exception("bad order")
            else:
                await producer.send_and_wait("out", json.dumps({"of": [{"ref": number}]}).encode(), b"customer")

asyncio.run(main())
"""
SOURCE = """
import asyncio, os
from aiokafka import AIOKafkaProducer

async def main():
    async with AIOKafkaProducer(bootstrap_servers=os.environ["KAFKA_BOOTSTRAP_SERVERS"]) as producer:
        for number in range(999):
            await producer.send("in", b'{"order": {"orderId": %d}}' % number)
            await asyncio.sleep(0.2)

asyncio.run(main())
"""
#: A request writes to `in` and a little later to `log`. The consumer copies `in` to `out`.
STAGES = """
import asyncio, contextlib, os, sys
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

async def main():
    async def answer(reader, writer):
        with contextlib.suppress(EOFError), contextlib.closing(writer):
            body = (await reader.readuntil(b"}}")).splitlines()[-1]
            for topic in "in", "log":
                await producer.send_and_wait(topic, body)
                await asyncio.sleep(0.02)
            writer.write(b"HTTP/1.0 204 OK\\r\\n\\r\\n")

    servers = {"bootstrap_servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
    async with AIOKafkaProducer(**servers) as producer, AIOKafkaConsumer("in", **servers, group_id="g") as consumer:
        await asyncio.start_server(answer, "127.0.0.1", int(sys.argv[1]))
        async for record in consumer:
            await producer.send("out", record.value)

asyncio.run(main())
"""
OUT = {"topic:out": "required"}
WATCHED = (
    "--brokers=1",
    "--controllers=1",
    '--sample={"order": {"orderId": "A-7"}}',
    "--",
    sys.executable,
    "service.py",
)


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], tmp_path: Path) -> Iterator[Command]:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(project_file, "can_redirect", lambda: True)
    yield in_process(monkeypatch, capfd)
    close_fork_servers()


def test_a_project_is_read_without_its_secrets_and_without_starting_it(fencepost: Command) -> None:
    Path("src").mkdir()
    files = {
        "compose.yaml": COMPOSE,
        "Dockerfile": DOCKERFILE,
        "src/main.py": "",
        ".env": "DB_PASSWORD=hunter1\nSTRIPE_KEY=hunter2",
    }
    for name, content in files.items():
        Path(name).write_text(content)
    code, out, _ = fencepost("exec", "--init")
    assert "fencepost exec --real-kafka --kafka-version 4.1 --schedule all" in out
    written = tomllib.loads(text := Path("fencepost.toml").read_text())
    assert (code, "hunter" in text + out, list(Path().rglob("started"))) == (0, False, [])
    assert (written["topic"], list(written["dependency"])) == (
        ["orders:2", "paid:3", "failed:2"],
        ["postgres", "cache", "legacy"],
    )
    billing, mailer, audit = written["service"].values()
    assert (
        billing.pop("environment").items()
        >= {
            "LEVEL": "info",
            "KAFKA_HOST": "{kafka_host}",
            "KAFKA_PORT": "{kafka_port}",
            "DATABASE_URL": "postgres://postgres@{postgres_host}:{postgres_port}/postgres",
            "GREETING": "say ${STRIPE_KEY}",
        }.items()
    )
    assert billing == {
        "command": "python ./main.py",
        "directory": "src",
        "restarts": 4,
        "hosts": {"cache:6379": "{cache}"},
        "env-file": [".env"],
        "variables-file": [".env"],
        "dead-letters": ["failed"],
    }
    assert mailer["hosts"] == {"cache:6379": "{cache}", "broker:29092": "{kafka}", "postgres:5432": "{postgres}"}
    assert audit["command"].startswith("??? ")
    code, _, err = fencepost("exec")
    assert (code, "service.audit.command" in err) == (254, True)


@pytest.mark.parametrize("is_go", [False, True])
def test_a_program_beside_its_servers_gets_their_published_ports(
    fencepost: Command, is_go: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(wiring, "can_trap", lambda: False)
    Path("go.mod" if is_go else "app.py").touch()
    Path("compose.yaml").write_text("""services:
      kafka: {image: apache/kafka, ports: ["127.0.0.1:29092:9092"]}
      db: {image: postgres, ports: [{target: 5432, published: 5433}]}
      cache: {image: redis, ports: [6379]}""")
    assert "Which command starts app?" in fencepost("exec", "--init", "--url", "/orders")[1]
    written = tomllib.loads(Path("fencepost.toml").read_text())
    assert written["service"]["app"]["hosts"] == {
        "localhost:5433": "{db}",
        "localhost:29092": "{kafka}",
        "db:5432": "{db}",
    }
    assert written["feed"]["app-requests"]["url"] == "http://127.0.0.1:{port}/orders"
    [database] = written["dependency"].values()
    assert (written.get("port"), database.get("proxy-port")) == ((29092, 5433) if is_go else (None, None))


def test_containers_with_one_port_get_their_own(fencepost: Command) -> None:
    Path("compose.yaml").write_text("""services:
      a: {build: ., command: a, ports: ["5000:5000"]}
      b: {build: ., command: b, ports: ["5001:5000"], environment: {LISTEN: ":5000"}}
      c: {build: ., command: c, ports: [6000]}""")
    fencepost("exec", "--init")
    services = tomllib.loads(Path("fencepost.toml").read_text())["service"]
    assert [one.get("hosts") for one in services.values()] == [{"localhost:5000": "{port}"}, None, None]
    assert services["b"]["environment"]["LISTEN"] == "127.0.0.1:{port}"


@pytest.mark.parametrize(
    ("variable", "instances", "topic"), [("WORKER_NAME", [3], "in:3"), ("GROUP_ID", [1] * 3, "in:2")]
)
def test_copies_of_a_container_are_instances(
    fencepost: Command, variable: str, instances: list[int], topic: str
) -> None:
    copies = {
        name: {"build": ".", "command": "/bin/built-inside", "environment": {"TOPIC": "in", variable: name}}
        for name in "abc"
    }
    Path("compose.yaml").write_text(json.dumps({"services": copies}))
    fencepost("exec", "--init")
    written = tomllib.loads(Path("fencepost.toml").read_text())
    assert ([one.get("instances", 1) for one in written["service"].values()], written["topic"]) == (instances, [topic])


def test_containers_with_other_files_stay_services(fencepost: Command) -> None:
    both = {name: {"build": ".", "command": "work", "volumes": [f"./{name}.ini:/app.ini"]} for name in "ab"}
    Path("compose.yaml").write_text(json.dumps({"services": both}))
    assert json.loads(fencepost("exec", "--init", "--json")[1])["services"] == ["a", "b"]


def test_a_containerfile_is_a_dockerfile(fencepost: Command) -> None:
    Path("Containerfile").write_text("FROM node\nCMD npm start")
    fencepost("exec", "--init")
    assert 'command = "npm start"' in Path("fencepost.toml").read_text()


@pytest.mark.parametrize(
    ("content", "words"),
    [
        ("services: [", "not valid YAML"),
        ("- a", "one mapping"),
        ("", "no service of your own"),
        ("services: {a: {extends: b}}", "is not in"),
        pytest.param("#" * (2 << 20), "larger than 1 MiB", id="oversized"),
    ],
)
def test_a_bad_compose_file_gets_one_line(fencepost: Command, content: str, words: str) -> None:
    Path("compose.yaml").write_text(content)
    code, _, err = fencepost("exec", "--init")
    assert (code, words in err, "compose.yaml" in err, len(err.splitlines())) == (254, True, True, 1)
    assert not Path("fencepost.toml").exists()


def test_errors_are_shown_and_a_sample_completes_the_file(fencepost: Command) -> None:
    pytest.importorskip("aiokafka")
    Path("service.py").write_text(SERVICE)
    small = "--virtual-time", "--brokers", "1", "--controllers", "1"
    code, out, _ = fencepost("exec", "--init", *small, "--", sys.executable, "service.py")
    assert (code, "KeyError: 'order'" in out, "restarts = 10" in Path("fencepost.toml").read_text()) == (2, True, True)
    code, out, _ = fencepost("exec", "--init", "--json", "--sample", '{"cents": 5, "order": {"orderId": "A-7"}}')
    added = tomllib.loads("\n".join(json.loads(out)["add"]))
    assert (code, added["effects"]) == (0, OUT)
    assert added["feed"]["in"]["value"] == '{"cents": 5, "order": {"orderId": "${id}"}}'


@pytest.mark.soak
def test_a_reader_of_partition_0_gets_a_topic_with_one_partition(fencepost: Command) -> None:
    pytest.importorskip("aiokafka")
    first = """import aiokafka; await producer.partitions_for("in"); consumer.assign([aiokafka.TopicPartition("in", 0)])
        async for"""
    Path("service.py").write_text(
        SERVICE.replace('"in", **servers, group_id="g"', "**servers").replace("async for", first)
    )
    assert fencepost("exec", "--init", "--virtual-time", *WATCHED)[0] == 0
    written = tomllib.loads(Path("fencepost.toml").read_text())
    assert (written["topic"], written["effects"]) == (["in:1", "out:2"], OUT)


@pytest.mark.soak
@pytest.mark.skipif(not can_redirect(), reason="it needs the library of hosts")
@pytest.mark.parametrize(("address", "said"), [("kafka:29092", "kafka:29092"), ("localhost:9092", "any broker")])
def test_a_fixed_address_is_led_to_the_cluster(fencepost: Command, address: str, said: str) -> None:
    pytest.importorskip("aiokafka")
    # It only pretends to try, because this machine may have a real broker there.
    start = f"import os\nassert 'FENCEPOST_HOSTS' in os.environ, 'could not reach {said}'"
    Path("service.py").write_text(start + SERVICE.replace('os.environ["KAFKA_BOOTSTRAP_SERVERS"]', repr(address)))
    code, out, _ = fencepost("exec", "--init", "--skip-waits", *WATCHED)
    assert code == 0, out
    written = tomllib.loads(Path("fencepost.toml").read_text())
    assert (written["service"]["g"]["hosts"], written["effects"]) == ({address: "{kafka}"}, OUT)


@pytest.mark.soak
def test_a_consumer_that_gives_up_on_a_new_topic_is_started_again(fencepost: Command) -> None:
    pytest.importorskip("aiokafka")
    asks_once = """async with AIOKafkaProducer(**servers) as first:
        if "in" not in (await first.client.fetch_all_metadata()).topics():
            await first.partitions_for("in")
            await asyncio.sleep(999)
    async with"""
    Path("service.py").write_text(SERVICE.replace("async with", asks_once))
    assert fencepost("exec", "--init", "--virtual-time", *WATCHED)[0] == 0
    assert 'effects."topic:out" = "required"' in Path("fencepost.toml").read_text()


def test_a_missing_database_becomes_a_dependency(fencepost: Command) -> None:
    said = 'connection to server at "localhost" (::1), port 5433 failed: Connection refused'
    code = fencepost("exec", "--init", "--skip-waits", *WATCHED[:2], "--", "sh", "-c", f"echo '{said}'; exit 1")[0]
    written = tomllib.loads(Path("fencepost.toml").read_text())
    assert (code, written["service"]["app"]["hosts"]) == (2, {"localhost:5433": "{postgresql}"})
    assert written["dependency"]["postgresql"]["user"].startswith("??? ")


@pytest.mark.soak
def test_a_feed_takes_the_place_of_a_service_that_makes_up_input(fencepost: Command) -> None:
    pytest.importorskip("aiokafka")
    Path("service.py").write_text(SERVICE)
    Path("source.py").write_text(SOURCE)
    tables = [
        f"[service.{name}]\ncommand = {json.dumps([sys.executable, f'{name}.py'])}" for name in ("source", "service")
    ]
    Path("fencepost.toml").write_text("\n".join(['topic = ["in", "in.dlq"]', *tables]))
    seen = json.loads(fencepost("exec", "--init", "--json", "--virtual-time", *WATCHED[:2])[1])
    added = tomllib.loads("\n".join(seen["add"]))
    assert (seen["remove"], seen["pipelines"]) == (["source"], ["in:out"])
    assert added["feed"]["in"] == {"rate": 10, "file": "fencepost-in.jsonl", "unique": ["order.orderId"]}


@pytest.mark.soak
@pytest.mark.skipif(not can_redirect(), reason="it needs the library of hosts")
@pytest.mark.parametrize("works", [True, False])
def test_the_stages_of_one_service_are_told_apart(fencepost: Command, works: bool) -> None:
    pytest.importorskip("aiokafka")
    Path("service.py").write_text(STAGES if works else STAGES.replace('await producer.send("out",', 'print("error",'))
    with free_port() as port:
        url = f"http://127.0.0.1:{port}/"
    Path("README.md").write_text(f"""curl -X PUT {url}orders -d '{{"order": {{"orderId": "A-7"}}}}'""")
    given = (*WATCHED[:2], *WATCHED[3:]) if works else ("--url", url, *WATCHED)
    code, out, _ = fencepost("exec", "--init", "--json", "--skip-waits", *given, str(port))
    written = tomllib.loads(Path("fencepost.toml").read_text())
    assert (code, json.loads(out)["pipelines"]) == ((0, [":in", ":log", "in:out"]) if works else (0, [":in", ":log"]))
    assert written["service"]["g"]["hosts"] == {f"localhost:{port}": "{port}"}
    assert written["feed"]["requests"].get("method") == ("PUT" if works else None)
    assert any("No output" in question for question in json.loads(out)["questions"]) != works
    if works:
        assert fencepost("exec", "--duration", "1s")[0] == 0


@pytest.mark.soak
def test_a_place_that_refused_requests_reach_is_not_marked_as_required(fencepost: Command) -> None:
    pytest.importorskip("aiokafka")
    refuses_some = """await producer.send_and_wait("attempts", body)
            if body.endswith(b'3"}}'):
                return writer.write(b"HTTP/1.0 429 No\\r\\n\\r\\n")
            for topic in ["in"]:"""
    Path("service.py").write_text(STAGES.replace('for topic in "in", "log":', refuses_some))
    fencepost("exec", "--init", "--skip-waits", "--url=/", *WATCHED, "{port}")
    text = Path("fencepost.toml").read_text()
    assert tomllib.loads(text)["effects"] == {"topic:in": "required", **OUT}
    assert '# effects."topic:attempts"' in text


@pytest.mark.parametrize(("url", "service", "port"), [("http://localhost:82/x", "b", "3002"), ("/x", "?", "{port}")])
def test_only_its_port_tells_which_service_takes_the_requests(
    fencepost: Command, url: str, service: str, port: str
) -> None:
    Path("compose.yaml").write_text("""services:
      a: {build: ., command: a, ports: ["81:3001"], environment: {TOPIC: t}}
      b: {build: ., command: b, ports: ["82:3002"], environment: {TOPIC: t}}""")
    fencepost("exec", "--init", "--url", url)
    written = tomllib.loads(Path("fencepost.toml").read_text())
    [feed] = written["feed"].values()
    assert (feed["service"][0], feed["url"]) == (service, f"http://127.0.0.1:{port}/x")


@pytest.mark.soak
@pytest.mark.needs("redis")
@pytest.mark.parametrize(("expiry", "places"), [("", ["redis:order:*"]), ("EX 999", [])])
def test_keys_in_redis_are_followed_or_asked_for(fencepost: Command, expiry: str, places: list[str]) -> None:
    pytest.importorskip("aiokafka")
    store = f'os.system(f"redis-cli -p $FENCEPOST_DEPENDENCY_DB_PORT SET order:{{number}} 1 {expiry} >/dev/null") #'
    Path("service.py").write_text(SERVICE.replace("await producer.send_and_wait", store))
    Path("fencepost.toml").write_text(f'dependency.db = "redis"\ncommand = {json.dumps(WATCHED[-2:])}')
    seen = json.loads(fencepost("exec", "--init", "--json", "--skip-waits", *WATCHED[:3])[1])
    assert (seen["effects"], bool(seen["failures"])) == (places, not places)


def test_only_a_file_of_init_is_updated_and_keeps_its_edits(fencepost: Command) -> None:
    path = Path("fencepost.toml")
    path.write_text(own := 'topic = "a"  # mine\neffects = "??? Where?"\n[service.app]\ncommand = "true"\n')
    assert (fencepost("exec", "--init", "--update")[0], path.read_text()) == (254, own)
    path.write_text(f"{SIGNATURE}\n{own}")
    for topic in "bc":
        lines = [f'topic = ["{topic}"]', f'effects."topic:{topic}" = "required"', "[service.app]", "restarts = 3"]
        update(path, lines, (), has_answers=True)
    assert "# mine" in path.read_text()
    assert tomllib.loads('effects."table:t" = "optional"\n' + path.read_text()) == {
        "topic": ["a", "b", "c"],
        "effects": {"table:t": "optional", "topic:b": "required", "topic:c": "required"},
        "service": {"app": {"command": "true", "restarts": 3}},
    }


def test_only_method_path_and_body_are_taken_from_a_project(tmp_path: Path) -> None:
    (tmp_path / "README.md").write_text("""Let's try it with curl or else:
        curl -sXPUT 'https://me:pw@shop.invalid/orders/{order}?key=k' -H 'X-Key: k' \\
          --data='{"item_id": 4,
                   "note": "a;b"}' | jq
        `curl $(API)/topics/:topic -d "{\\"n\\": 1}"`
        curl -X DELETE shop.invalid:80/orders -d '{}'
        curl shop.invalid:80/login -d '{"password": "hunter2hunter2"}'
        curl shop.invalid:80/files -d @body.json""")
    (tmp_path / "api.yaml").write_text("""
openapi: 3.0.0
servers: [{url: "https://shop.invalid/v1"}]
loop: {properties: {next: {$ref: "#/loop"}}}
pay: {properties: {cents: {type: integer}, kinds: {type: array, items: {enum: [card]}}}}
paths:
  /loop: {post: {requestBody: {content: {application/json: {schema: {$ref: "#/loop"}}}}}}
  /pay: {post: {requestBody: {content: {application/json: {schema: {$ref: "#/pay"}}}}}}""")
    inputs = [given for candidate in candidates_in(tmp_path) for given in candidate.inputs(["in"])]
    assert [(given.method, given.url, given.feed.value.text) for given in inputs] == [
        ("PUT", "/orders/${id}", '{"item_id": ${id}, "note": "a;b"}'),
        ("PUT", "/orders/${id}", '{"item_id": 4, "note": "${id}-a;b"}'),
        ("PUT", "/orders/${id}", '{"item_id": 4, "note": "a;b"}'),
        ("POST", "/topics/in", '{"n": 1}'),
        ("POST", "/v1/pay", '{"cents": 1, "kinds": ["card"]}'),
    ]


def test_an_openapi_file_with_a_trailing_comma_gives_its_requests(tmp_path: Path) -> None:
    (tmp_path / "api.json").write_text("""{"openapi": "3.0.0", "paths": {
        "/pay": {"post": {"requestBody": {"content": {"application/json": {"example": {"cents": 5,}}}}}},
    }}""")
    assert candidates_in(tmp_path) == [("POST", "/pay", '{"cents": 5}')]


def test_a_failed_start_is_the_first_reason_of_a_first_run(fencepost: Command) -> None:
    pytest.importorskip("aiokafka")
    Path("service.py").write_text(SOURCE.replace("await producer.send", "sys.exit(3) #").replace(", os", ", os, sys"))
    out = fencepost(
        "exec", "--virtual-time", "--topic=in", "--topic=out", "--pipeline=in:out", *WATCHED[:2], *WATCHED[3:]
    )[1]
    assert out.index("exited with code 3") < out.index("so the pipeline was not tested")


@pytest.mark.soak
@pytest.mark.needs("redis")
@pytest.mark.skipif(not can_redirect(), reason="it needs the library of hosts")
def test_a_command_gets_the_compose_names_of_the_databases_that_it_uses(fencepost: Command) -> None:
    pytest.importorskip("aiokafka")
    store = 'os.system(f"redis-cli -h store.invalid SET order:{number} 1 >/dev/null 2>&1") #'
    Path("service.py").write_text(SERVICE.replace("await producer.send_and_wait", store))
    Path("compose.yaml").write_text("services: {store.invalid: {image: redis}, unused: {image: redis}}")
    assert fencepost("exec", "--init", "--skip-waits", *WATCHED)[0] == 0
    written = tomllib.loads(Path("fencepost.toml").read_text())
    assert list(written["dependency"]) == ["store_invalid"]
    assert written["service"]["g"]["hosts"] == {"store.invalid:6379": "{store_invalid}"}


@pytest.mark.slow
def test_a_created_topic_is_kept_although_nothing_was_written_to_it(fencepost: Command) -> None:
    pytest.importorskip("aiokafka")
    asks = 'await producer.partitions_for("rare")\n        async for record'
    Path("service.py").write_text(SERVICE.replace("async for record", asks))
    assert fencepost("exec", "--init", "--virtual-time", *WATCHED)[0] == 0
    assert "rare:2" in tomllib.loads(Path("fencepost.toml").read_text())["topic"]


@pytest.mark.slow
@pytest.mark.parametrize(("settings", "code"), [('auto_offset_reset="earliest"', 0), ('auto_offset_reset="latest"', 1)])
def test_the_file_with_a_created_topic_tells_a_correct_service_from_its_faulty_twin(
    fencepost: Command, settings: str, code: int
) -> None:
    pytest.importorskip("aiokafka")
    service = SERVICE.replace("async for record", 'await producer.partitions_for("rare")\n        async for record')
    service = service.replace('group_id="g"', f'group_id="g", enable_auto_commit=False, {settings}')
    Path("service.py").write_text(service.replace('b"customer")', 'b"customer")\n            await consumer.commit()'))
    assert fencepost("exec", "--init", "--virtual-time", *WATCHED)[0] == 0
    case = ("--case", "scenario/crash-before-commit", "--allow", "duplicates")
    status, out, err = fencepost("exec", "--virtual-time", "--jobs", "1", *case)
    assert status == code, out + err

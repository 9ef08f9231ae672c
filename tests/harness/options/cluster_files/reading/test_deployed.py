"""A setting counts only if it surely takes effect, and a guess passes no gate."""

import json
import subprocess
import sys

import pytest
from advising.cluster_forms import has_note, open_input, read, refusal, summary, writer

from fencepost.harness.options.cluster_files.bitnami.versions import versions_of
from fencepost.harness.options.cluster_files.reading.combined import read_cluster_files

LINES = '"default.replication.factor=3\\nmin.insync.replicas=2"'
MAP = "{default.replication.factor: 3, min.insync.replicas: 2}"
VARIABLE = "extraEnvVars: [{name: KAFKA_CFG_MIN_INSYNC_REPLICAS, value: '2'}]"
CHART = "dependencies:\n  - {name: kafka, alias: bus, version: '%s', repository: 'oci://example.com/bitnamicharts'}\n"


@pytest.fixture
def write(tmp_path):
    return writer(tmp_path)


@pytest.mark.parametrize(
    ("version", "values", "replication", "ignored"),
    [
        ("18.3.1", f"replicaCount: 3, defaultReplicationFactor: 3, {VARIABLE}", "3/2/1", None),
        ("18.3.1", "controller: {replicaCount: 3}, replicas: 3", "1/-/1", "controller and replicas have"),
        ("30.1.8", "defaultReplicationFactor: 3", "-/-/-", "defaultReplicationFactor has"),
        ("30.x.x", VARIABLE, "-/-/-", "KAFKA_CFG_MIN_INSYNC_REPLICAS has"),
        ("29.1.0", f"extraConfigYaml: {MAP}", "-/-/-", "extraConfigYaml has"),
        ("^29.2.0", f"extraConfigYaml: {MAP}", "3/2/-", None),
        ("31.5.0", f"extraConfig: {LINES}", "3/2/-", None),
        ("31.5.0", f"extraConfig: {LINES}, config: num.partitions=2", "-/-/-", "extraConfig has"),
        ("31.5.0", f"config: {LINES}", "-/-/-", "config has"),
        ("31.5.0", f"overrideConfiguration: {MAP}", "-/-/-", "overrideConfiguration has"),
        ("32.4.3", f"extraConfig: {LINES}", "-/-/-", "extraConfig has"),
        ("32.4.3", f"overrideConfiguration: {LINES}", "-/-/-", "overrideConfiguration has"),
        ("32.4.3", f"overrideConfiguration: '{MAP}'", "3/2/-", None),
        ("32.4.3", "brokerRackAwareness: {enabled: true}", "-/-/-", "rack awareness has"),
    ],
)
def test_each_version_of_the_chart_reads_its_own_keys(write, tmp_path, version, values, replication, ignored):
    write(CHART % version, "Chart.yaml")
    write(f"bus: {{{values}}}\n", "values.yaml")
    asked = read(tmp_path)
    assert (summary(asked)[1], "guess" in open_input(asked)) == (replication, False)
    assert has_note(asked, f"{ignored} no effect") if ignored else not has_note(asked, "no effect")


def test_versions_that_disagree_are_settled_by_the_lock(write):
    path = write(f"bus: {{extraConfig: {LINES}}}\n", "values.yaml")
    chart = write(CHART % ">=30", "Chart.yaml")
    assert "--chart-version" in open_input(read(path))
    write(CHART % "31.0.0", "Chart.lock")
    assert (open_input(read(path, chart)), read(path).release) == ("", "3.9")
    write(CHART % "40.0.0", "Chart.yaml")
    assert "chart 40" in open_input(read(path))


@pytest.mark.parametrize(
    ("constraint", "majors"),
    [("~30.1", {30}), (">=26, <28 || 32", {26, 27, 32}), ("22 - 23", {22, 23}), ("new", set())],
)
def test_constraints(constraint, majors):
    assert {version[0] for version in versions_of(constraint)} == majors


@pytest.mark.parametrize(
    ("more", "options", "code"),
    [
        ("", [], 2),
        ("", ["--chart-version=31.5.0"], 0),
        ("", ["--chart-version=32"], 1),
        ("", ["--chart-version=new"], 254),
        ("", ["--assume=right-guesses"], 0),
        ("image: {tag: 3.9.0}", [], 0),
        ("image: {tag: 3.5.1}", [], 2),
        ("image: {tag: 3.9.0}\nreplicaCount: 1", [], 2),
    ],
)
def test_a_guessed_chart_passes_no_gate(advise_files, write, more, options, code):
    path = write(f"extraConfig: {LINES}\n{more}\n")
    assert advise_files("disk", "--cluster-file", path, "--must-survive=disk", *options)[0] == code


@pytest.mark.parametrize(("number", "is_open"), [("1000000", True), ("'1000000'", False), ("999999", False)])
def test_helm_spoils_a_large_number_of_a_topic(write, number, is_open):
    text = f"provisioning: {{enabled: true, topics: [{{name: a, config: {{retention.ms: {number}}}}}]}}"
    assert ("exponent" in open_input(read(write(text)))) == is_open


MODULE = """variable "settings" { default = { replicas = 3 } }
locals { few = 3 }
resource "aws_msk_configuration" "own" {
  server_properties = templatefile("${path.module}/server.tpl", var.settings)
}
resource "aws_msk_cluster" "own" {
  kafka_version          = "3.9.x"
  number_of_broker_nodes = 3
  configuration_info { arn = aws_msk_configuration.own.arn }
}
"""
CALL = 'module "bus" {\n  source = "%s"\n  settings = %s\n}\n'


def test_a_module_gets_the_arguments_of_its_callers(write, tmp_path):
    module = write(MODULE, "parts/bus/main.tf")
    write("default.replication.factor=${replicas}", "parts/bus/server.tpl")
    assert open_input(read(module)) == ""
    write('variable "given" {}\n' + CALL % ("../bus", "var.given"), "parts/all/main.tf")
    call = CALL.replace("settings", "given") % ("../../../parts/all", "{ replicas = local.few }")
    root = write("locals { few = 2 }\n" + call, "sites/eu/live/main.tf")
    for paths in ([tmp_path], [root.parent], [root], [module, root]):
        assert (summary(read(*paths))[1], open_input(read(*paths))) == ("2/2/3", "")
    assert "give the root module" in open_input(read(module))
    write(call, "sites/eu/test/main.tf")
    assert "each describe a cluster" in refusal("--cluster-file", tmp_path)
    assert "form a cycle" in refusal("--cluster-file", write(MODULE + CALL % ("./", "1"), "loop/main.tf"))


@pytest.mark.parametrize(
    ("before", "ignored", "is_open"),
    [
        ("  server_properties", "[server_properties]", True),
        ("  kafka_version", "all", True),
        ("  kafka_version", "[tags, configuration_info[0].revision]", True),
        ("  kafka_version", "[tags, broker_node_group_info[0].storage_info]", False),
    ],
)
def test_ignored_changes_leave_the_input_open(write, before, ignored, is_open):
    write("", "server.tpl")
    path = write(MODULE.replace(before, f"lifecycle {{ ignore_changes = {ignored} }}\n{before}"))
    assert ("ignore_changes" in open_input(read(path))) == is_open


def test_express_brokers_have_their_own_table(write):
    write("default.replication.factor=1", "server.tpl")
    asked = read(
        write(MODULE.replace("nodes = 3", 'nodes = 6\nbroker_node_group_info { instance_type = "express.m7g.large" }'))
    )
    assert (summary(asked)[1], len(set(asked.spec.shape.racks)), open_input(asked)) == ("3/2/3", 3, "")
    assert has_note(asked, "read-only")


def shown(key, reference, configuration, **more):
    cluster = {"kafka_version": "3.9.x", "number_of_broker_nodes": 6, "configuration_info": [reference]}
    values = {
        "aws_msk_cluster": {**cluster, "broker_node_group_info": [{"client_subnets": ["a", "b", "c"]}]},
        "aws_msk_configuration": {**configuration, "server_properties": "min.insync.replicas=1"},
        "kafka_topic": {"name": "audit", "replication_factor": 2, "config": {"retention.ms": "5"}},
    }
    resources = [{"address": f"module.a.{kind}.b", "type": kind, "values": own} for kind, own in values.items()]
    return json.dumps(
        {"format_version": "1.2", key: {"root_module": {"child_modules": [{"resources": resources}]}}, **more}
    )


def test_terraforms_state_and_plan_are_read(write):
    latest = {"arn": "x", "latest_revision": 2}
    for text in shown("values", {"arn": "x", "revision": 2}, latest), shown("planned_values", {}, {}):
        asked = read(write(text))
        assert (summary(asked)[1], open_input(asked), asked.topics[0].replicas) == ("3/1/3", "", 2)
    assert "revision 1" in open_input(read(write(shown("values", {"arn": "x", "revision": 1}, latest))))
    unknown = [{"type": "aws_msk_configuration", "change": {"after_unknown": {"server_properties": True}}}]
    for text, words in (
        (shown("values", {"arn": "other"}, latest), "configuration is not in these files"),
        (shown("planned_values", {}, {}, resource_changes=unknown), "only after apply"),
        (shown("values", {}, {})[:-9], "not valid JSON"),
    ):
        assert words in refusal("--cluster-file", write(text))


def test_a_pipe_is_read(tmp_path):
    words = [sys.executable, "-m", "fencepost", "advise", "--cluster-file", "-", "--brokers=5"]
    done = subprocess.run(words, input=shown("planned_values", {}, {}), capture_output=True, text=True, cwd=tmp_path)
    assert "the files describe 6 brokers" in done.stderr


STRIMZI = f"""apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
spec: {{replicas: 3, roles: [broker, controller], storage: {{type: persistent-claim}}, jvmOptions: {{-Xmx: 4g}}}}
---
apiVersion: kafka.strimzi.io/v1
kind: Kafka
spec: {{kafka: {{config: {MAP}, %s}}}}
"""
POD = "apiVersion: apps/v1\nkind: StatefulSet\nspec: {template: {spec: {containers: [{image: apache/kafka, %s}]}}}"
PROBE = "livenessProbe: {tcpSocket: {port: 9092}, initialDelaySeconds: %d}"
VALUES = "image: {repository: bitnami/kafka, tag: %s}\n"


@pytest.mark.parametrize(
    ("text", "holds"),
    [
        (STRIMZI % "resources: {limits: {memory: 4Gi}}", [False]),
        (STRIMZI % "resources: {limits: {memory: 5Gi}}", []),
        ("services: {k: {image: apache/kafka, mem_limit: 512m}}", [False]),
        ("services: {k: {image: apache/kafka, mem_limit: 512m, environment: {KAFKA_HEAP_OPTS: -Xmx256m}}}", []),
        ("cp-kafka: {heapOptions: -Xmx2G, resources: {limits: {memory: 1Gi}}}", [False]),
        (POD % "resources: {limits: {memory: 900M}}", [False]),
        (POD % (PROBE % 269), [None]),
        (POD % (PROBE % 270), []),
        (POD % (PROBE % 0 + ", startupProbe: {tcpSocket: {port: 9092}, failureThreshold: 60}"), []),
        (POD % "livenessProbe: {exec: {command: [pgrep, -f, kafka]}}", []),
        (VALUES % "3.3.2", [None]),
        (VALUES % "3.6.0", []),
        (VALUES % "3.9.0" + "heapOpts: -Xmx256m", [False]),
        (VALUES % "3.9.0" + "controller: {resourcesPreset: large}", []),
        (VALUES % "4.0.0", [None]),
        (VALUES % "4.0.0-debian-12-r10", []),
    ],
    ids=lambda _: "",
)
def test_heaps_and_probes(write, text, holds):
    assert [fact.holds for fact in read_cluster_files([write(text)]).facts if fact.name == "nodes-stay-up"] == holds


@pytest.mark.parametrize(
    ("more", "gate", "row", "code"),
    [
        ("resources: {limits: {memory: 1Gi}}", "--must-stay-writable", "broker", 2),
        ("resources: {limits: {memory: 1Gi}}", "--must-survive", "broker", 0),
        ("rack: {topologyKey: zone}", "--must-survive", "rack", 2),
        ("rack: {topologyKey: zone}", "--must-stay-writable", "broker", 0),
    ],
)
def test_a_fact_blocks_only_the_gates_that_it_can_change(advise_files, write, more, gate, row, code):
    assert advise_files(row, "--cluster-file", write(STRIMZI % more), gate, row)[0] == code


def test_a_stated_value_replaces_a_guess(write):
    text = "apiVersion: platform.confluent.io/v1\nkind: Kafka\nspec: {replicas: 3, configOverrides: {server: [%s]}}"
    assert "factor=3 is a guess" in open_input(read(write(text % "")))
    assert open_input(read(write(text % "default.replication.factor=3"))) == ""


@pytest.mark.parametrize(("image", "is_open"), [("example/kafka", True), ("apache/kafka", False)])
def test_an_unknown_image_may_ignore_its_variables(write, image, is_open):
    text = f"services: {{k: {{image: {image}, environment: {{KAFKA_NUM_PARTITIONS: 2}}}}}}"
    assert ("applies its variables" in open_input(read(write(text)))) == is_open

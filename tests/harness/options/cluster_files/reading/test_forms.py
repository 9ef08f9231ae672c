"""A file's form is detected from its content in any encoding, and unsupported forms are refused by name."""

import codecs
import json
import re

import pytest
from advising.cluster_forms import (
    COMPOSE,
    CONFIGS,
    CONFLUENT_HELM,
    CONFLUENT_OPERATOR,
    HELM,
    SECRET,
    STATEFUL_SET,
    STRIMZI,
    TERRAFORM,
    TOPICS,
    has_note,
    read,
    refusal,
    summary,
    writer,
)
from suite.command_line import spec_of

from fencepost.harness.options.formats import yaml_tree
from fencepost.harness.options.formats.yaml_tree import yaml_documents
from fencepost.model.configuration import properties_file
from fencepost.model.configuration.properties_file import PropertyError

FORMS = {
    "compose": COMPOSE,
    "strimzi": STRIMZI,
    "helm": HELM,
    "topics": TOPICS,
    "configs": CONFIGS,
    "stateful set": STATEFUL_SET,
    "confluent operator": CONFLUENT_OPERATOR,
    "confluent helm": CONFLUENT_HELM,
    "terraform": TERRAFORM,
}
FILE_OPTIONS = (
    "--cluster-file",
    "--server-properties",
    "--env-file",
    "--producer-properties",
    "--consumer-properties",
    "--zookeeper-properties",
)


@pytest.fixture
def write(tmp_path):
    return writer(tmp_path)


def answer(asked):
    spec = asked.spec
    return (
        spec.mode,
        spec.shape,
        {name: value.lower() for name, value in spec.properties.items()},
        asked.release,
        [(topic.name, topic.replicas, topic.settings, topic.placement) for topic in asked.topics],
    )


@pytest.mark.parametrize("form", FORMS)
def test_each_option_and_each_way_of_saving_gives_the_same_answer(write, form):
    text = FORMS[form]
    path = write(text)
    plain = read(path)
    assert SECRET not in repr(plain)
    for option in ("--server-properties", "--env-file"):
        assert spec_of(option, path, each_topic=True) == plain
    quoted = re.sub(r"(?m)^(\s+[\w.]+: |\s+\w+ += )(\d+)$", r'\1"\2"', text)
    capitals = text.replace(": false", ": FALSE").replace("enable: no", "enable: No").replace("Isr:", "ISR:")
    for content in (
        text.replace("\n", "\r\n").encode(),
        codecs.BOM_UTF8 + text.encode(),
        quoted.encode(),
        capitals.encode(),
        text.replace("\n", "\r\n").encode("utf-16"),
        f"# caf\xe9: a comment\n\n{text}\n# end".encode("latin-1"),
        text.expandtabs(8).replace("\n", "  \n").encode(),
        text.replace("\t", " ").encode(),
    ):
        path.write_bytes(content)
        assert answer(read(path)) == answer(plain)


@pytest.mark.parametrize(
    ("text", "name"),
    [
        ("all:\n  vars:\n    kafka_broker_custom_properties:\n      min.insync.replicas: 2\n", "an Ansible inventory"),
        ("[kafka]\nk1\n[kafka:vars]\nmin.insync.replicas=2\n", "an Ansible inventory"),
        ("[kafka]\nk1\nk2\n", "an INI file or an Ansible inventory"),
        ("- hosts: kafka\n  vars:\n    min.insync.replicas: 2\n", "an Ansible playbook"),
        (
            "apiVersion: v1\nkind: ConfigMap\ndata:\n  a: |\n    process.roles=broker\n",
            "a Kubernetes manifest (ConfigMap)",
        ),
        ('resource "aws_msk_configuration" "a" {\n  p = <<E\nmin.insync.replicas=2\nE\n}\n', "a Terraform file"),
        ('{\n\t"min.insync.replicas": 2\n}', "JSON"),
        ("#!/bin/sh\ncat > f <<E\nprocess.roles=broker\nE\n", "a shell script"),
        ("export KAFKA_NODE_ID=1\nbin/kafka-server-start.sh config/server.properties\n", "a shell script"),
        ("log4j.rootLogger=INFO, stdout\n", "a log4j configuration"),
        ("FROM apache/kafka\nENV KAFKA_NODE_ID=1\n", "a Dockerfile"),
        ("<configuration/>\n", "XML"),
        (f'KafkaServer {{\n  Module required password="{SECRET}";\n}};\n', "a JAAS file"),
        ("[2024-01-01 10:00:00,000] INFO KafkaConfig values:\n\tmin.insync.replicas = 2\n", "a log of Kafka's"),
        ("version=1\nnode.id=1\ncluster.id=abc\n", "meta.properties"),
        ("bootstrap.servers=a:1\ngroup.id=c\nkey.converter=x\nlisteners=http://:8083\n", "Kafka Connect's"),
        ("listeners=http://:8081\nkafkastore.topic=_schemas\n", "a Schema Registry's"),
        ("replicas: 3\nconfigurationOverrides:\n  min.insync.replicas: 2\n", "a Helm chart other than Bitnami's"),
        ("controller:\n  replicaCount: 2\n  ingressClass: nginx\n", "YAML of an unknown kind"),
        ("kafka:\n  image: confluentinc/cp-kafka\n  replicas: 3\n", "YAML of an unknown kind"),
        ("services:\n  kafka:\n    enabled: true\n    image: apache/kafka\n", "YAML of an unknown kind"),
        ("replicas: 3\nkraft:\n  enabled: true\n", "YAML of an unknown kind"),
        ("image: confluentinc/cp-kafka-rest\ncp-kafka:\n  bootstrapServers: a\n", "a Helm chart other than"),
        ("settings = <<E\nmin.insync.replicas=2\nE\n", "a Terraform file"),
        ('job "kafka" {\n  env {\n    KAFKA_NODE_ID = 1\n  }\n}\n', "HCL of another program"),
        ("spec:\n  replicas: {{ .Values.count }}\n", "a template"),
        ("Our notes\nwe once tried\nmin.insync.replicas=2\nand went back\n", "only mentions Kafka's settings"),
        ("min.insync.replica=2\n", "did you mean min.insync.replicas for min.insync.replica?"),
        ("hello world\n", "a text without any Kafka setting"),
        ("PK\0\0", "a binary file"),
        ("# nothing\n", "there is no property in this file"),
    ],
)
def test_another_form_is_refused_by_name_for_every_option(write, text, name):
    path = write(text)
    for option in FILE_OPTIONS:
        assert name in refusal(option, path)
    assert "default.replication.factor, min.insync.replicas, unclean" in refusal("--cluster-file", path)


@pytest.mark.parametrize(
    ("option", "text", "words"),
    [
        ("--server-properties", "bootstrap.servers=a:1\nacks=1\nrequest.timeout.ms=9", "a client's properties"),
        ("--server-properties", "zookeeper.connect=a:1\ngroup.id=g", "a client's properties"),
        ("--server-properties", "spring.kafka.producer.acks=1", "give it with --producer-properties"),
        ("--server-properties", "dataDir=/z\nzookeeper.ssl.protocol=TLS", "give it with --zookeeper-properties"),
        ("--env-file", "KAFKA_BOOTSTRAP_SERVERS=a:1\nKAFKA_TOPIC=t", "the environment of another program"),
        ("--producer-properties", "broker.id=1\nmin.insync.replicas=2", "a broker's properties"),
        ("--producer-properties", COMPOSE, "a Docker Compose file"),
        ("--zookeeper-properties", "broker.id=1\nzookeeper.connect=a:1", "a broker's properties"),
    ],
)
def test_a_file_for_another_option_is_refused(write, option, text, words):
    assert words in refusal(option, write(text))


@pytest.mark.parametrize(
    "text",
    [
        "min.insync.replicas: 2\nbroker.rack:\n",
        "min.insync.replicas 2\n",
        "    min.insync.replicas=2\n",
        "min.insync.replicas=2\nstray words\nmy.plugin={{x}}\n",
        "KAFKA_MIN_INSYNC_REPLICAS='2'  # not 1\n",
        "listeners=A://:1,\\\n  PLAINTEXT://:2\nmin.insync.replicas=2\n",
    ],
)
def test_unusual_properties_are_still_properties(write, text):
    assert summary(read(write(text)))[1] == "-/2/-"


def test_names_that_brokers_and_clients_share_fit_either_option(write):
    path = write("request.timeout.ms=20000\nconfig.providers=env\nconfig.providers.env.class=a.B\n")
    assert read(path).spec.properties == {"request.timeout.ms": "20000"}
    assert spec_of("--consumer-properties", path).spec.consumer_properties == {"request.timeout.ms": "20000"}


def test_a_folder_skips_files_of_other_programs_and_says_so(write, tmp_path):
    for number in (1, 2):
        write(f"broker.id={number}\nzookeeper.connect=localhost:1\n", f"nodes/{number}.properties")
    write("log4j.rootLogger=INFO\n", "nodes/log4j.properties")
    asked = read(tmp_path / "nodes")
    assert (asked.spec.shape.brokers, has_note(asked, "not read: log4j.properties")) == (2, True)
    for number, document in enumerate(STRIMZI.split("---\n")):
        write(document, f"manifests/{number}.yaml")
    assert summary(read(tmp_path / "manifests")) == summary(read(write(STRIMZI)))
    assert "this folder has no file" in refusal("--cluster-file", write("hello", "other/a.txt").parent)


def test_two_descriptions_of_the_nodes_are_refused(write):
    assert "both describe the nodes" in refusal("--cluster-file", write(COMPOSE, "a"), "--env-file", write(HELM, "b"))


def test_yaml_keeps_values_as_written_and_builds_no_object():
    text = "a: [no, 010, 1:30, 3.10, '', ~, 'null']\nb: !!python/object/apply:os.getcwd []\n"
    (document,) = yaml_documents(text, "f")
    assert json.dumps(document) == '{"a": ["no", "010", "1:30", "3.10", "", null, "null"], "b": []}'
    assert [key.origin for key in document] == ["f line 1", "f line 2"]


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("a0: &a0 [x, x]\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}, *a{n}]\n" for n in range(40)), "2,000,000 values"),
        ("a: " + "[" * 200 + "]" * 200, "more than 100 deep"),
        ("a0: &a0 [x]\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}]\n" for n in range(200)), "more than 100 deep"),
        ("services:\n  a: &a [*a]\n", "line 2: not valid YAML: this alias has no complete anchor"),
        (f"services:\n  a:\n    x: 1\n   password: {SECRET}\n", "line 4: not valid YAML"),
    ],
    ids=["aliases", "depth", "depth by aliases", "cycle", "syntax"],
)
def test_yaml_beyond_a_limit_or_with_an_error_is_refused_with_its_line(write, text, words):
    assert words in refusal("--cluster-file", write(text))


def test_large_files_are_refused(write, monkeypatch):
    monkeypatch.setattr(yaml_tree, "MOST_CHARACTERS", 100)
    with pytest.raises(PropertyError, match="more than 100 characters"):
        read(write(COMPOSE))
    monkeypatch.setattr(properties_file, "MAX_FILE_BYTES", 100)
    assert "is not read as a configuration" in refusal("--cluster-file", write(TOPICS))


@pytest.mark.parametrize(
    ("directory", "is_ephemeral", "is_noted"),
    [("/dev/shm/k", True, True), ("/tmp/k", True, True), ("/tmpk", False, False)],
)
def test_log_directories_of_a_host(write, directory, is_ephemeral, is_noted):
    asked = read(write(f"broker.id=1\nzookeeper.connect=localhost:1\nlog.dirs=/srv/k,{directory}\n"))
    assert (asked.is_ephemeral, has_note(asked, directory + ")")) == (is_ephemeral, is_noted)

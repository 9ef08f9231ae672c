"""Docker Compose files: which services are nodes, and what their images and variables make of them."""

import pytest
from advising.cluster_forms import COMPOSE, has_note, open_input, read, refusal, summary, writer

from fencepost.harness.options.cluster_files.described.images import image_of
from fencepost.harness.options.formats.compose.interpolation import interpolated

ALONE = "1 ZooKeeper server, 1 broker"
CONNECT = "KAFKA_ZOOKEEPER_CONNECT=z:2181"


@pytest.fixture
def write(tmp_path):
    return writer(tmp_path)


def service(name, image, *variables, more=""):
    listed = "".join(f"      - {variable}\n" for variable in variables)
    return f"  {name}:\n    image: {image}\n    environment:\n{listed}{more}"


def compose(*services):
    return "services:\n" + "".join(services) + service("z", "zookeeper:3.8")


def test_anchors_racks_and_services_that_are_no_brokers(write):
    asked = read(write(COMPOSE))
    assert summary(asked) == ("3 combined nodes", "3/2/-")
    assert (asked.spec.shape.racks, asked.release) == (("no", "010", "1:30"), "3.9.1")
    assert asked.spec.sources["min.insync.replicas"].endswith("file line 5")
    assert [(one.name, one.replicas, one.settings) for one in asked.topics] == [
        ("audit", 2, (("min.insync.replicas", "1"),))
    ]
    assert ([note for note in asked.notes if "ephemeral" not in note], asked.may_decide) == ([], {})


@pytest.mark.parametrize(
    ("image", "variables", "replication", "note"),
    [
        ("confluentinc/cp-server:7.6.1", [CONNECT, "KAFKA_MIN_INSYNC_REPLICAS=2"], "-/2/-", None),
        ("confluentinc/cp-kafka", [CONNECT, "KAFKA_CFG_MIN_INSYNC_REPLICAS=2"], "-/-/-", "image ignores KAFKA_CFG_MIN"),
        (
            "bitnami/kafka:3.3",
            ["KAFKA_CFG_ZOOKEEPER_CONNECT=z:2181", 'KAFKA_CFG_MIN_INSYNC_REPLICAS="2"'],
            "-/2/1",
            None,
        ),
        ("bitnamilegacy/kafka", [CONNECT, "KAFKA_MIN_INSYNC_REPLICAS=2"], "-/-/1", "image ignores KAFKA_MIN_INSYNC"),
        ("wurstmeister/kafka", [CONNECT, "KAFKA_LISTENERS=A://_{HOSTNAME_COMMAND}:1"], "-/-/1", None),
        ("quay.io/debezium/kafka:2.5", ["ZOOKEEPER_CONNECT=z:2181"], "-/-/1", None),
        ("example/log", [CONNECT, "KAFKA_BROKER_ID=1001"], "-/-/-", "is not known; it is assumed to work as Apache's"),
        ("apache/kafka", [CONNECT, "KAFKA_DEFAULT_REPLICATION_FACTOR=3"], "1/-/-", "Kafka cannot create a topic"),
    ],
)
def test_each_image_has_its_own_names_and_defaults(write, image, variables, replication, note):
    asked = read(write(compose(service("k", image, *variables))))
    assert summary(asked) == (ALONE, replication)
    usual = ("ephemeral", "3.7", "the nearest release")
    assert has_note(asked, note) if note else all(any(words in one for words in usual) for one in asked.notes)


def test_apaches_image_without_variables_is_one_node_with_the_example_file(write):
    asked = read(write("services:\n  k:\n    image: apache/kafka-native:4.1.0\n"))
    assert (summary(asked), has_note(asked, "its image makes it a broker and controller")) == (
        ("1 combined node", "-/-/1"),
        True,
    )


@pytest.mark.parametrize(
    ("reference", "release"),
    [
        ("docker.io/apache/kafka:4.0.0@sha256:00", "4.0.0"),
        ("localhost:5000/bitnami/kafka:3.7.1-debian-12", "3.7.1"),
        ("confluentinc/cp-kafka:7.6.1", "3.6"),
        ("confluentinc/cp-server:6.2.0", "2.8"),
        ("apache/kafka:latest", None),
        ("wurstmeister/kafka:2.13-2.8.1", "2.8.1"),
        ("quay.io/strimzi/kafka:0.45.0-kafka-3.9.0", "3.9.0"),
        ("debezium/kafka:2.5", None),
        ("example/kafka:1.2", None),
    ],
)
def test_the_release_of_a_tag(reference, release):
    assert image_of(reference).release == release


def test_zookeeper_services_are_counted_and_brokers_scaled(write):
    servers = "ZOOKEEPER_SERVERS=z1:2888:3888;z2:2888:3888;z3:2888:3888;z4:2888:3888:observer"
    asked = read(
        write(
            "services:\n"
            + "".join(
                service(f"z{number}", "confluentinc/cp-zookeeper", servers, "ZOOKEEPER_TICK_TIME=500")
                for number in range(1, 5)
            )
            + service(
                "k",
                "wurstmeister/kafka",
                "KAFKA_ZOOKEEPER_CONNECT=z1:2181",
                "KAFKA_CREATE_TOPICS=a:4:2,b:1:1:compact",
                more="    deploy:\n      replicas: 2\n",
            )
        )
    )
    assert asked.spec.nodes == "3 ZooKeeper servers, 2 brokers"
    assert asked.spec.zookeeper_properties == {"tickTime": "500"}
    assert [(topic.name, topic.partitions, topic.replicas) for topic in asked.topics] == [("a", 4, 2), ("b", 1, 1)]
    assert not has_note(asked, "names one host")


@pytest.mark.parametrize(
    ("text", "result"),
    [
        ("${A:-x}${EMPTY:-x}${EMPTY-x}${NONE-x}", "axx"),
        ("$A $$A ${A:?why}", "a $A a"),
        ("${A:+y}${NONE:+y}", "y"),
        ("${NONE:-${A:-{x}}}", "a"),
        ("${NONE}", "\0NONE\0"),
        ("${A", "${A"),
    ],
)
def test_interpolation(text, result):
    assert interpolated(text, {"A": "a", "EMPTY": ""}) == result


def test_variables_come_from_files_and_not_from_the_process(write, monkeypatch):
    monkeypatch.setenv("MINIMUM", "3")
    path = write(COMPOSE)
    assert summary(read(path))[1] == "3/2/-"
    write("MINIMUM=1 # for now\n", ".env")
    assert summary(read(path))[1] == "3/1/-"
    assert summary(read(path, write("MINIMUM=3\n", "other")))[1] == "3/3/-"
    assert "line 5: min.insync.replicas needs the variable UNSET" in refusal(
        "--cluster-file", write(COMPOSE.replace("MINIMUM:-2", "UNSET"))
    )


def test_env_file_extends_and_override_files(write):
    write(f"{CONNECT}\nKAFKA_MIN_INSYNC_REPLICAS=3\nKAFKA_NUM_PARTITIONS=7\n", "sub/kafka.env")
    write("services:\n  base:\n    image: apache/kafka\n    env_file: kafka.env\n", "sub/base.yml")
    path = write(
        compose(
            "  k:\n    extends: {file: sub/base.yml, service: base}\n"
            "    environment: [KAFKA_MIN_INSYNC_REPLICAS=2, 'KAFKA_LISTENERS=A://${HOST}:1']\n"
        )
    )
    assert read(path).spec.properties == {"min.insync.replicas": "2", "num.partitions": "7"}
    override = write("services:\n  k:\n    environment:\n      KAFKA_MIN_INSYNC_REPLICAS: 1\n", "override")
    assert read(path, override).spec.properties == {"min.insync.replicas": "1", "num.partitions": "7"}
    assert read(write("include:\n  - file\nservices:\n  app:\n    image: a\n", "top")).spec.nodes == ALONE


def test_a_mounted_file_and_overrides_of_the_command(write):
    write("zookeeper.connect=z:2181\nmin.insync.replicas=2\nnum.partitions=2\n", "own.properties")
    mount = "    volumes: ['./own.properties:/etc/kafka/server.properties:ro']\n"
    command = "    command: kafka-server-start /etc/kafka/server.properties --override num.partitions=$${N}\n"
    asked = read(write(compose(service("k", "example/log", "N=5", more=mount + command))))
    assert asked.spec.properties == {"min.insync.replicas": "2", "num.partitions": "5"}


@pytest.mark.parametrize(
    ("services", "words"),
    [
        (service("k", "redpandadata/redpanda"), "no service (k, z) has the image or the variables of a Kafka broker"),
        (
            service("k", "apache/kafka", CONNECT, more="    env_file: [gone.env]\n"),
            "gone.env, with settings of k, is not",
        ),
        (
            service("k", "apache/kafka", more="    volumes: ['./gone:/mnt/shared/config']\n"),
            "gone, with the settings of k",
        ),
        (service("k", "example/kafka"), "the settings of k are not in KAFKA_ variables"),
        (service("k", "apache/kafka", more="    command: kafka-server-start.sh own.properties\n"), "inside its image"),
        (service("k", "apache/kafka", more="    extends: k\n"), "extends itself"),
        (
            service("k", "apache/kafka", CONNECT, "KAFKA_MIN_INSYNC_REPLICAS=two"),
            "line 6: min.insync.replicas=two: must",
        ),
    ],
    ids=range(7),
)
def test_settings_that_are_not_there_are_not_taken_for_defaults(write, services, words):
    assert words in refusal("--cluster-file", write(compose(services)))


def test_other_clusters_and_profiles_are_left_out_with_a_note(write):
    asked = read(
        write(
            compose(
                service("one", "apache/kafka", f"{CONNECT}/other", "KAFKA_BROKER_ID=1"),
                service("two", "apache/kafka", CONNECT, "KAFKA_BROKER_ID=1"),
                service("three", "apache/kafka", CONNECT, "KAFKA_BROKER_ID=2"),
                service("four", "apache/kafka", CONNECT, "KAFKA_BROKER_ID=3", more="    profiles: [large]\n"),
            )
        )
    )
    assert asked.spec.shape.broker_ids() == (1, 2)
    assert has_note(asked, "that of two, three is checked, and not one")
    assert has_note(asked, "only a profile starts them: four")


@pytest.mark.parametrize(
    ("more", "place"),
    [
        ("", "outside any volume"),
        ("    volumes: [data:/var/lib/kafka/data]\n", None),
        ("    volumes: ['./k:/var/lib/kafka/:rw']\n", "the image's own volume"),
        ("    volumes: ['./k:/var/lib/kafka/data/:rw']\n", None),
        ("    volumes: [data:/var/lib/kafka/data2]\n", "outside any"),
        ("    volumes: [{type: volume, source: data, target: /var/lib/kafka/data}]\n", None),
        ("    volumes: [/var/lib/kafka/data]\n", "without a name"),
        ("    volumes: [ram:/var/lib/kafka]\n", "on tmpfs"),
        ("    volumes: [{type: tmpfs, target: /var/lib/kafka/data}]\n", "on tmpfs"),
        ("    volumes: [data:/var/lib]\n    tmpfs: /var/lib/kafka:size=1g\n", "on tmpfs"),
        ("    volumes: [/dev/shm/k:/var/lib/kafka/data]\n", "on tmpfs"),
    ],
)
def test_logs_outlive_a_container_only_on_a_volume(write, more, place):
    node = service(
        "k",
        "confluentinc/cp-kafka",
        "KAFKA_PROCESS_ROLES=broker,controller",
        "KAFKA_NODE_ID=1",
        "KAFKA_CONTROLLER_QUORUM_VOTERS=1@k:9093",
        more=more,
    )
    asked = read(write(f"services:\n{node}volumes:\n  ram: {{driver_opts: {{type: tmpfs}}}}\n"))
    assert has_note(asked, place) if place else not asked.is_ephemeral


WITH_VARIABLE = compose(service("k", "apache/kafka", CONNECT, "KAFKA_NUM_PARTITIONS=${N:-3}"))
OVERRIDE = "services:\n  k:\n    environment: {KAFKA_NUM_PARTITIONS: 5}\n"


@pytest.mark.parametrize(
    "files",
    [
        {"compose.yaml": "include:\n  - {path: k/k.yaml, env_file: k/site.env}", "k/site.env": "N=5"},
        {"compose.yaml": "include:\n  - k/k.yaml", "k/.env": "N='5' # quoted"},
        {"compose.yaml": "include:\n  - k/k.yaml", "k/.env": "N=4", ".env": 'N=5\nKEY="a\nN=6\n"'},
        {"compose.yaml": "include:\n  - k/k.yaml", "docker-compose.override.yml": OVERRIDE},
        {".env": "COMPOSE_FILE=k/k.yaml:own.yaml", "own.yaml": OVERRIDE},
    ],
)
def test_a_folder_is_read_as_compose_reads_it(write, tmp_path, files):
    for name, text in {"k/k.yaml": WITH_VARIABLE, **files}.items():
        write(text, name)
    asked = read(tmp_path)
    assert (asked.spec.properties, open_input(asked)) == ({"num.partitions": "5"}, "")


def test_a_tag_discards_what_an_earlier_file_gave(write):
    override = write(f"services:\n  k:\n    environment: !override ['{CONNECT}']\n", "override")
    assert read(write(WITH_VARIABLE), override).spec.properties == {}


def test_files_that_may_or_may_not_be_deployed_leave_a_fact_open(write, tmp_path):
    path = write(WITH_VARIABLE, "compose.yaml")
    write("N=9", "production.env")
    assert (read(tmp_path).spec.properties, open_input(read(path))) == ({"num.partitions": "3"}, "")
    assert "production.env" in open_input(read(tmp_path))
    write(OVERRIDE, "compose.override.yaml")
    assert "also applies" in open_input(read(path))


def test_a_guessed_profile_leaves_a_fact_open(write):
    path = write(compose(*(service(name, "apache/kafka", CONNECT, more=f"    profiles: [{name}]\n") for name in "ab")))
    assert "the profile a is a guess" in open_input(read(path))
    write("COMPOSE_PROFILES=b", ".env")
    assert (open_input(read(path)), has_note(read(path), "starts them: a")) == ("", True)


def test_bitnamis_name_without_cfg_wins(write):
    node = service("k", "bitnami/kafka", CONNECT, "KAFKA_NUM_PARTITIONS=2", "KAFKA_CFG_NUM_PARTITIONS=3")
    assert read(write(compose(node))).spec.properties["num.partitions"] == "2"


@pytest.mark.parametrize("text", ['A="hidden\n', "A=1\nhidden+/=\n", "A=hidden\n" + "A=$A$A\n" * 40], ids=range(3))
def test_a_wrong_file_of_variables_is_refused_without_quoting_it(write, text):
    write(text, ".env")
    message = refusal("--cluster-file", write(WITH_VARIABLE))
    assert (".env line" in message, "hidden" in message) == (True, False)

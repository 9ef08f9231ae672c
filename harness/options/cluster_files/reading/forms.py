"""Recognizes the format (`Form`) of a file from its content.

The form of a file is detected from its content; of its name, only `.tfvars` and `.tfvars.json` count. Other forms are
refused, and the refusal lists the settings to copy into a properties file. Java reads any text as a properties file, so
a text is taken for one only if it has no other known form and its lines hold settings of Kafka's.

Files may be UTF-8, Latin-1 or UTF-16 with a byte order mark, up to 64 MiB. Listeners are checked only in properties and
environment files.
"""

import os
import re
from dataclasses import dataclass, field
from enum import Enum
from pathlib import Path
from typing import Any

from fencepost.harness.options.cluster_files.amazon.shown import is_shown
from fencepost.harness.options.cluster_files.amazon.terraform import JSON_VARIABLES
from fencepost.harness.options.cluster_files.bitnami.deployed import is_bitnamis
from fencepost.harness.options.cluster_files.described.facts import (
    PIPE_HELM,
)
from fencepost.harness.options.cluster_files.libraries import librdkafka, spring
from fencepost.harness.options.cluster_files.manifests import (
    confluent_helm,
    confluent_operator,
    kubernetes,
    strimzi,
)
from fencepost.harness.options.cluster_files.reports import described_configs, described_topics
from fencepost.harness.options.formats.yaml_tree import NotYaml, at, mapping_at, text_at, yaml_documents
from fencepost.model.configuration.known import (
    is_known_to_brokers,
    known_names,
    known_zookeeper_names,
    likely_intended_name,
    server_fields,
    zookeeper_fields,
)
from fencepost.model.configuration.properties_file import Property, PropertyError, parse_properties, read_text


class Form(Enum):
    """The file formats that are read, with their names in messages."""

    SERVER = "a broker's properties"
    ENVIRONMENT = "a container's environment"
    COMPOSE = "a Docker Compose file"
    STRIMZI = "Strimzi's resources"
    HELM = "values of Bitnami's Helm chart"
    CONFLUENT_HELM = "values of Confluent's Helm charts"
    CONFLUENT_OPERATOR = "resources of Confluent for Kubernetes"
    KUBERNETES = "a Kubernetes manifest"
    TERRAFORM = "a Terraform file"
    DESCRIBED = "the output of kafka-topics or kafka-configs"
    ZOOKEEPER = "a ZooKeeper server's properties"
    CLIENT = "a client's properties"
    SHARED = "properties that brokers and clients both have"
    SPRING = "a Spring application's configuration"
    OTHER = "another form"


@dataclass(frozen=True, slots=True)
class File:
    """A file and its detected format.

    other: what it seems to be, if the form does not say.
    documents: of a file in YAML.
    text: with Unix line ends. It may hold secrets.
    home: the folder in which its tool would choose it.
    """

    path: Path
    form: Form
    text: str = field(repr=False)
    other: str = ""
    documents: list[Any] = field(default_factory=list, repr=False)
    home: Path | None = None

    @property
    def properties(self) -> list[Property]:
        """The file's properties as Java reads them. Raises PropertyError for a wrong escape."""
        return parse_properties(self.text, str(self.path))

    def refusal(self, wanted: str) -> PropertyError:
        """The error for a file of the wrong format.

        wanted: what to give instead.
        """
        if self.other == _EMPTY:
            return PropertyError(f"{self.path}: there is no property in this file; give {wanted}")
        if self.other in (_TEMPLATE, _OTHER_CHART):
            return PropertyError(f"{self.path}: this seems to be {self.other}; {PIPE_HELM}, or give {wanted}")
        return PropertyError(f"{self.path}: this seems to be {self.other or self.form.value}; give {wanted}")


#: A form that is read, or the words for one that is not.
_Found = Form | str

#: Stands for it in messages.
STANDARD_INPUT = Path("<stdin>")
_EMPTY = "an empty file"
_TEMPLATE = "a template (Helm, Jinja) that is not rendered"
_OTHER_CHART = "values of a Helm chart other than Bitnami's and Confluent's for Kafka"
#: Unsupported forms, each with a pattern that identifies it.
_BY_A_LINE = tuple(
    (name, re.compile(pattern, re.MULTILINE))
    for name, pattern in (
        ("a shell script", r"\A#! ?/"),
        ("XML or HTML", r"\A\s*<[?!\w]"),
        ("a Dockerfile", r"^FROM \S+( +(?i:as) \S+)?$"),
        ("a JAAS file", r"^(?:Kafka)?(?:Server|Client) *\{"),
        ("HCL of another program than Terraform", r'^\w+(?: +"[^"\n]*")* +\{ *$'),
        ("a key or certificate in PEM", r"\A\s*-----BEGIN "),
        ("a log of Kafka's", r"^\[\d{4}-\d\d-\d\d [\d:,.]+\] (?:INFO|WARN|ERROR|DEBUG) "),
        ("a systemd unit", r"^\[(?:Unit|Service)\]$"),
        ("an Ansible inventory", r"^\[[\w-]+:(?:vars|children)\]$|^\S+ +ansible_\w+="),
    )
)
_TERRAFORM = re.compile(
    r'^[ \t]*(?:(?:resource|module|variable|provider|data|output)(?:[ \t]+"?[\w-]+"?)+|terraform|locals)[ \t]*\{',
    re.MULTILINE,
)
#: The first line of values for Terraform's variables. No property of Kafka or ZooKeeper has such a name.
_TERRAFORM_VALUE = re.compile(r'[a-z][a-z\d_]*\s*=\s*(?:<<|["\[{])|[a-z][a-z\d]*_[a-z\d_]+\s*=')
#: Keys of services in Helm values. Compose refuses them.
_NOT_OF_SERVICES = {
    "enabled",
    "imageTag",
    "tag",
    "replicaCount",
    "replicas",
    "brokers",
    "servers",
    "persistence",
    "resources",
    "config",
    "configurationOverrides",
    "env",
    "imagePullPolicy",
}
#: Properties files of other programs, each with the name prefixes that identify it.
_BY_A_NAME = (
    ("a log4j configuration", ("log4j.", "rootLogger.", "appender.")),
    ("a Schema Registry's properties", ("kafkastore.",)),
    ("Kafka Connect's properties", ("key.converter", "value.converter", "connector.class", "offset.storage.")),
    ("MirrorMaker's properties", ("clusters",)),
    ("a log directory's meta.properties", ("directory.id",)),
)
#: Limits for the search for a misspelt name, which is slow.
_MOST_GUESSES, _LONGEST_NAME = 20, 100
_COMMENT = re.compile(r"\s*(?:[#!].*)?")
_ASSIGNMENT = re.compile(r"\s*(?:export\s+)?[^\s:=]+\s*=")
_VARIABLE = re.compile(r"\s*(?:export\s+)?[A-Za-z_]\w*\s*(?:=.*)?", re.ASCII)
_KAFKA_VARIABLE = re.compile(r"\s*(?:export\s+)?(?:KAFKA_\w+|SPRING_KAFKA_\w+)\s*=", re.ASCII)
_SECTION = re.compile(r"\[[\w .:-]+\]\s*")
#: `name:` without a value, an item of a list, the start of a document, or an opening bracket.
_STRUCTURE = re.compile(r"""\s*(?:["']?[\w./-]+["']?:\s*(?:[#&|>].*)?|- .*|---\s*|[{\[]\s*(?:["{\[].*)?)""")
_NAME = re.compile(r"[\w.\[\]-]+")


def recognize(path: Path) -> File:
    """Read a file and detect its format. Raises PropertyError if it cannot be read, or is invalid YAML."""
    if path == Path("-"):
        path = STANDARD_INPUT
    text = _read(path).replace("\r\n", "\n").replace("\r", "\n")
    lines = [line for line in text.split("\n") if not _COMMENT.fullmatch(line)]
    documents: list[Any] = []
    found = _by_signature(text, lines, path)
    if found is None and _may_be_yaml(lines):
        try:
            documents = yaml_documents(text, str(path))
            found = _of_yaml(documents, text, path)
        except NotYaml:
            if "{{" in text or "{%" in text:
                found = _TEMPLATE
            elif lines[0].lstrip().startswith("{"):
                found = "JSON"
            elif _is_structured(lines):
                raise
    found = found or _of_lines(lines, text, str(path))
    if isinstance(found, str):
        return File(path, Form.OTHER, text, found, documents)
    other = f"{found.value} ({kubernetes.resources(documents)[0]['kind'][:40]})" if found is Form.KUBERNETES else ""
    return File(path, found, text, other, documents)


def _read(path: Path) -> str:
    if path == STANDARD_INPUT and os.isatty(0):
        raise PropertyError(
            "-: nothing is piped in; use it as in `helm template ... | fencepost advise --cluster-file -`"
        )
    return read_text(Path("/dev/stdin") if path == STANDARD_INPUT else path)


def _by_signature(text: str, lines: list[str], path: Path) -> _Found | None:
    """Return a file's format if it shows without parsing the text. `lines` has neither comments nor empty lines."""
    if "\0" in text:
        return "a binary file"
    if not lines:
        return _EMPTY
    if is_shown(text):
        return Form.TERRAFORM
    if described_topics.is_described(text) or described_configs.is_described(text):
        return Form.DESCRIBED
    if path.name.endswith(JSON_VARIABLES) or _is_terraform(text, lines, path):
        return Form.TERRAFORM
    return next((name for name, pattern in _BY_A_LINE if pattern.search(text)), None)


def _first_hcl_line(lines: list[str]) -> str:
    """Return the first line after the comments `/* ... */` and `//`."""
    text = re.sub(r"(?s)\A\s*/\*.*?\*/", "", "\n".join(lines))
    stripped = map(str.strip, text.split("\n"))
    return next((line for line in stripped if line and not line.startswith("//")), "")


def _is_terraform(text: str, lines: list[str], path: Path) -> bool:
    """Whether a file begins with a block or a value of Terraform's. A block inside a script or YAML does not count."""
    first = _first_hcl_line(lines)
    if re.match(r"\w+[^=:]*\{", first):
        return _TERRAFORM.search(text) is not None
    has_properties = "<<" not in text and re.search(r"(?m)^[a-z]+\.[\w.]+ *=|^(?:export )?KAFKA_", text)
    return path.suffix == ".tfvars" or bool(_TERRAFORM_VALUE.match(first) and not has_properties)


def _may_be_yaml(lines: list[str]) -> bool:
    """Return whether the text may be YAML: most of its unindented lines are not `name=value`."""
    outer = [line for line in lines if not line[0].isspace()] or lines[:1]
    return 2 * sum(1 for line in outer if _ASSIGNMENT.match(line)) < len(outer)


def _is_structured(lines: list[str]) -> bool:
    """Whether a line opens a nested value. `name:` alone may also be a property without a value."""
    return any(_STRUCTURE.fullmatch(line) and not is_known_to_brokers(line.strip(" :")) for line in lines)


def _of_yaml(documents: list[Any], text: str, path: Path) -> _Found | None:
    """Return the form of a YAML file, or None without nesting, because flat `name: value` lines are properties too."""
    mappings = [document for document in documents if isinstance(document, dict)]
    if confluent_operator.own_resources(documents):
        return Form.CONFLUENT_OPERATOR
    if strimzi.own_resources(documents):
        return Form.STRIMZI
    if kubernetes.resources(documents):
        return _TEMPLATE if re.search(r"\{\{-? *(?:\.Values|\.Release|include )", text) else Form.KUBERNETES
    if any(spring.is_springs(key) for mapping in mappings for key in mapping):
        return Form.SPRING
    top = mappings[0] if mappings else {}
    if confluent_helm.is_confluents(top):
        return Form.CONFLUENT_HELM
    if is_bitnamis(top, text, path):
        return Form.HELM
    if _is_compose(top):
        return Form.COMPOSE
    return _unsupported_yaml(documents, top, text)


def _unsupported_yaml(documents: list[Any], top: dict[Any, Any], text: str) -> str | None:
    """Say what a YAML file seems to be, for its refusal. `top` is its first mapping."""
    mappings = [document for document in documents if isinstance(document, dict)]
    if text.lstrip().startswith(("{", "[")) and any(isinstance(document, dict | list) for document in documents):
        return None if _SECTION.fullmatch(text.strip()) else "JSON"
    if any(at(top, key, part) for key in top for part in ("hosts", "children", "vars")):
        return "an Ansible inventory"
    if any(at(play, "hosts") for document in documents if isinstance(document, list) for play in document):
        return "an Ansible playbook"
    if top.keys() & {"replicaCount", "configurationOverrides", "image", "cp-zookeeper"}:
        return _OTHER_CHART
    is_nested = any(isinstance(value, dict | list) for mapping in mappings for value in mapping.values())
    if is_nested or any(isinstance(document, list) for document in documents):
        return "YAML of an unknown kind"
    return None


def _is_compose(top: dict[Any, Any]) -> bool:
    """Return whether a YAML mapping is a Compose file.

    Helm values can have `services` and images too, but also keys that Compose refuses.
    """
    services = mapping_at(top, "services")
    if services or isinstance(top.get("include"), list):
        is_shaped = not top.keys() & {*_NOT_OF_SERVICES, "image", "global"}
    else:  # the first layout has its services at the top
        services = top
        is_shaped = bool(top) and all(text_at(top, key, "image") or at(top, key, "build") for key in top)
    return is_shaped and not any(
        mapping_at(services, name).keys() & _NOT_OF_SERVICES or mapping_at(services, name, "image") for name in services
    )


def _of_lines(lines: list[str], text: str, source: str) -> _Found:
    """Return the format of a file without nesting: properties, variables, or something else."""
    variables = [line for line in lines if _KAFKA_VARIABLE.match(line)]
    if any("SPRING_KAFKA_" in line for line in variables):
        return Form.SPRING
    try:
        names = [item.name for item in parse_properties(text, source)]
    except PropertyError:
        names = [match[0] for line in lines if (match := _NAME.match(line.lstrip()))]
    is_a_node = "process.roles" in names or {"zookeeper.connect", "broker.id"} <= set(names)
    if not is_a_node:
        if variables:
            return "a shell script" if any(map(_is_shell_command, lines)) else Form.ENVIRONMENT
        if any(_SECTION.fullmatch(line) for line in lines):
            return "an INI file or an Ansible inventory"
        if any(map(spring.is_springs, names)):
            return Form.SPRING
    if any(line.lstrip().startswith("{%") for line in lines):
        return _TEMPLATE
    form = _of_names(set(names), is_a_node)
    is_prose = 2 * sum(map(_is_setting, lines)) < len(lines) and "\\\n" not in text
    if isinstance(form, Form) and not is_a_node and is_prose:
        return "a text or script that only mentions Kafka's settings"
    if form is not None:
        return form
    if all(_VARIABLE.fullmatch(line) for line in lines) and all("=" in line for line in lines):
        return Form.ENVIRONMENT
    for name in names[:_MOST_GUESSES]:
        if intended := likely_intended_name(name[:_LONGEST_NAME], "broker"):
            return f"a text without any Kafka setting (did you mean {intended} for {name}?)"
    return "a text without any Kafka setting"


def _is_shell_command(line: str) -> bool:
    return not _VARIABLE.fullmatch(line) and bool(re.search(r"\bdocker |\.sh\b|^(?:if|fi|for|exec|set|cd)\b", line))


def _is_setting(line: str) -> bool:
    """Whether a line is `name=value`, `name: value`, or `dotted.name value`."""
    return bool(re.match(r"\s*[\w.\[\]-]+\s*[=:]|\s*\w+\.[\w.]+\s+\S+\s*$", line))


def _of_names(names: set[str], is_a_node: bool) -> _Found | None:
    """Return the file format that these property names indicate, or None if they indicate none."""
    of_clients = known_names("producer") | known_names("consumer") | known_names("admin") | librdkafka.OWN_NAMES
    of_clients |= {name for name in names if name.startswith("config.providers")}
    of_brokers = {name for name in names if is_known_to_brokers(name) or name in server_fields()}
    if {"version", "cluster.id"} <= names and not is_a_node:
        return "a log directory's meta.properties"
    # Old clients and Kafka's companion programs also have `listeners` and `zookeeper.connect`.
    if is_a_node or any(
        not name.startswith(("listeners", "zookeeper.", "port", "host.name", "ssl.", "sasl."))
        for name in of_brokers - of_clients
    ):
        return Form.SERVER
    for other, beginnings in _BY_A_NAME:
        if any(name.startswith(beginnings) for name in names):
            return other
    if (names & of_clients) - of_brokers:
        return Form.CLIENT
    if any(
        name in known_zookeeper_names() or name in zookeeper_fields() or re.fullmatch(r"server\.\d+", name)
        for name in names - of_brokers
    ):
        return Form.ZOOKEEPER
    if of_brokers - of_clients:
        return Form.SERVER
    return Form.SHARED if of_brokers else None

"""Whether input that no reader has applied could change the cluster.

Each file, resource and directive is applied, or has no bearing on Kafka, or leaves the fact `all-input-read` open, so
that no gate passes. Input has a bearing if it describes nodes, calls a tool that changes topics, or gives a value to a
setting of replication, partitions, storage or retention, in any spelling. So a script that creates topics has one.
Comments, documentation, logs, dashboards and files such as `*.example` have none. A backup, such as
`server.properties.bk`, is left out with a note.
"""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from fencepost.harness.options.formats.yaml_tree import YamlText

#: A dot stands for any separator or none, so that variables and camelCase match too.
_SETTINGS = (
    "replication.factor|min.in.sync.replicas|min.isr|unclean.leader.election.enable|log.dirs|broker.rack|process.roles"
    "|quorum.voters|retention.(?:ms|bytes|hours|minutes)|cleanup.policy|auto.create.topics.enable"
    "|(?:log.flush.interval|flush).(?:messages|ms)|number.of.broker.nodes|kafka.create.topics"
).replace(".", "[._-]?")
_ASSIGNED = r"""["']?(?:[ \t]*[:=(]|\s+value:)"""
_CHANGES = re.compile(
    "|".join(
        (
            rf"(?:{_SETTINGS}){_ASSIGNED}",
            rf"(?:\b|num[._]?)partition(?:s|s?_?count){_ASSIGNED}\s*[\"']?[\d\[$]",
            r"--replication-factor|--replica-assignment|kafka-reassign-partitions|\bNewTopic\(",
            r"(?:kafka-topics|kafka-configs)(?:\\\n|[^\n]){0,500}?--(?:create|alter)|\btopic (?:create|alter)\b",
            r"""\bkind["']?: *["']?(?:Kafka(?:Topic|NodePool|Cluster)?|KRaftController)\b""",
            r"(?:kafka|msk)_topic[\":]|AWS::MSK::",
        )
    ),
    re.IGNORECASE,
)
_TOOLS = re.compile(
    r"kafka-(?:topics|configs|acls|features|storage|delete-records|consumer-groups|metadata-quorum|leader-election)\b"
    r"|kafka-cluster(?:\.sh)? +unregister|zookeeper-shell|zkCli|\b(?:rpk|kafkactl|topicctl|jikkou)\b"
)
_COMMENT = re.compile(r"^[ \t]*(?:#|//).*", re.MULTILINE)
_NOT_DEPLOYED = re.compile(
    r"(?:readme|licen[sc]e|notice|changelog|notes)\b.*|.*\.(?:mdx?|rst|adoc|html?|svg|log|example|sample)"
    r"|.*\.(?:patch|diff|tfstate|tfstate\.backup)",
    re.IGNORECASE,
)
_SPARE = r"(?:ba?c?kp?|backup|old|orig|original|save|prev|copy|rpmsave|dpkg-old|\d{4}-?\d\d-?\d\d)[\d._-]*"
_BACKUP = re.compile(rf".*(?:~|\.bak|\.orig|\.\w+[._-]{_SPARE})", re.IGNORECASE)
#: Only for properties: kubectl and Terraform apply a file with their suffix, whatever else its name says.
_SPARE_PROPERTIES = re.compile(rf"(.+?)[ ._-]+{_SPARE}(\.properties)", re.IGNORECASE)


def may_change_cluster(text: str) -> bool:
    """Whether a text of any form has a bearing on Kafka's nodes or topics."""
    is_dashboard = '"panels"' in text and '"datasource"' in text
    return not is_dashboard and _CHANGES.search(_COMMENT.sub("", text)) is not None


def administers_cluster(command: str) -> bool:
    """Whether a command names a tool that can change or delete what the cluster stores."""
    return _TOOLS.search(command) is not None or may_change_cluster(command)


def is_never_deployed(path: Path) -> bool:
    """Whether a file's name shows it to be documentation, a log or an example."""
    return _NOT_DEPLOYED.fullmatch(path.name) is not None


def is_backup(path: Path) -> bool:
    """Whether a file's name shows it to be a spare copy of another."""
    if spare := _SPARE_PROPERTIES.fullmatch(path.name):
        return path.with_name(spare[1] + spare[2]).exists()
    return _BACKUP.fullmatch(path.name) is not None


def flat_text(value: Any) -> str:
    """A YAML value as text without indentation. A list is one line, because it may be the words of a command."""
    return "".join(_pieces(value))


def _pieces(value: Any) -> Iterator[str]:
    if isinstance(value, dict):
        for key, inner in value.items():
            yield f"\n{key}: "
            yield from _pieces(inner)
    elif isinstance(value, list):
        for inner in value:
            yield from _pieces(inner)
    elif isinstance(value, YamlText):
        yield f"{value} "

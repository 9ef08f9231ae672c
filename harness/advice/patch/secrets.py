"""Which lines of a user's file may be printed. Any text can be a secret, so only what is recognized is shown.

`advise --patch` asks this for each line of its diff. A line passes if it has no suspect word, and each of its keys
is a Kafka setting unrelated to security, describes the deployment, opens a block or has a trivial value. So
`min.insync.replicas=2` and `image: kafka` are shown, and `MY_VARIABLE=abc` is not.
"""

import re

from fencepost.model.configuration.known import is_known_to_brokers, known_names

_SUSPECT = re.compile(
    r"pass|pwd|secret|token|credential|jaas|private|licen[sc]e|user|login|\bpin\b|key\b|:[^\s,@]+@", re.IGNORECASE
)
_KEY = re.compile(r"""([\w./-]+)["']?\s*(=|:(?=\s|$))\s*""")
#: What follows a key that opens a block, or has a value that is too plain to be a secret.
_OPENING = re.compile(r"(?:[|>][+-]?|&[\w-]+|[{\[]|\{\}|\[\]|<<-?\w+)?\s*$|\{")
_PLAIN = re.compile(r"""["']?(?:\d{1,3}|true|false|yes|no|(?: ?-Xm[sx]\d+[mMgG])+)["']?\s*(?:[,}\]]|$)""")
#: The keys of Compose, Kubernetes and Terraform whose values only describe the deployment.
_STRUCTURE = re.compile(
    "apiVersion|kind|(?:container_|cluster_|host)?name|image|imageTag|tag|(?:kafka_)?version|roles|type|size|mountPath"
    "|restart|ports?|volumes|instance_type|source|(?:KAFKA_(?:KRAFT_)?)?CLUSTER_ID"
    "|(?:KAFKA_)?JMX_(?:PORT|HOSTNAME)|KAFKA_LOG4J_(?:ROOT_LOGLEVEL|LOGGERS)|KAFKA_CREATE_TOPICS"
)
#: Only brackets, the end of a here-document, a YAML merge key, or the first line of a Terraform block.
_WITHOUT_KEYS = re.compile(r"""[\s{}\[\](),-]*|\s*(?:[A-Z]{1,12}|<<: \*[\w-]+|\w+(?: "[\w-]+")* \{)\s*""")
_COMMENT = re.compile(r"(?:^|\s)(?:#|//|!)")
#: A comment of several ordinary words.
_PROSE = re.compile(r"""[#\s]*(?:(?:[A-Z]?[a-z]{1,14}|[A-Z]{1,4}|\d{1,4})(?:[\s.,;'"()#-]+|$)){2,}|[#\s=-]*""")
_LONGEST = 500


def is_harmless(line: str, previous: str = "", allows_prose: bool = False) -> bool:
    """Whether a line is known to hold no secret.

    previous: the line before it, which may have the name of its `value`.
    allows_prose: a comment of ordinary words may be shown, because a diff cannot do without this line.
    """
    line = line.lstrip("\ufeff").rstrip("\r\n").replace("\t", " ")
    if len(line) > _LONGEST or not line.isprintable() or _SUSPECT.search(line) or previous.rstrip().endswith("\\"):
        return False
    code, *comment = _COMMENT.split(line, maxsplit=1)
    if comment and not (allows_prose and _PROSE.fullmatch(comment[0])):
        return False
    keys = list(_KEY.finditer(code))
    if not keys:
        return _WITHOUT_KEYS.fullmatch(code) is not None
    before = code[: keys[0].start()].strip(" -{[\"'\\")
    return before in ("", "export", "override") and all(_is_known(key, previous) for key in keys)


def _is_known(key: re.Match[str], previous: str) -> bool:
    name, rest = key[1], key.string[key.end() :]
    if name == "value":  # of a variable in Kubernetes, so the `name` before it decides
        named = re.findall(r"""name["']?:\s*["']?(\w+)""", f"{previous} {key.string[: key.start()]}")
        return bool(named) and _is_setting(named[-1]) and not _SUSPECT.search(named[-1])
    is_base64 = key[2] == "=" and not rest  # the "key" may be a secret that ends with padding
    return _is_setting(name) or bool(
        _STRUCTURE.fullmatch(name) or _PLAIN.match(rest) or (_OPENING.match(rest) and not is_base64)
    )


def _is_setting(key: str) -> bool:
    name = re.sub(r"^kafka\.(?:cfg\.)?|^spring\.kafka\.producer\.", "", key.lower().replace("_", "."))
    is_of_security = re.search(r"ssl\.|sasl\.|providers|^listener\.name|^confluent\.|^rsm\.|^rlmm\.", name)
    return not is_of_security and (is_known_to_brokers(name) or name in known_names("producer") | known_names("topic"))

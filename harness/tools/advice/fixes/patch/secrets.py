"""Which lines of a user's file a diff may print.

Context that the diff can do without is shown only if it `is_harmless`, which means that it is recognized. A line that
`git apply` needs is withheld, and the change with it, only if it `may_hold_secret`.
"""

import re

from fencepost.histories.text.secret_names import Doubt, is_harmless_in_file, may_name_secret
from fencepost.model.configuration.known import is_known_to_brokers, known_names

#: The password in an address.
_LOGIN = re.compile(r":[^\s,@]+@")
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
#: A value that is kept elsewhere: a variable, a template, or an attribute of another Terraform block.
_REFERENCE = re.compile(
    r"""\$\{[\w.\[\]*-]+\}|\$\(\w+\)|\$[A-Z_]+\b|\{\{[\w\s.|$-]*\}\}"""
    r"""|(?<![\w"'.])(?:var|local|module|data|each|aws_\w+|random_\w+)\.[\w.\[\]*-]+"""
)
#: A word such as hunter2, or the password in an address.
_OPAQUE = re.compile(r"(?=[A-Za-z\d+]*[A-Za-z]\d)[A-Za-z\d+]{7,}|[A-Za-z\d+]{32,}|\w=+\s*$|:[^\s,@]+@")
#: A number, a size, a constant such as SASL_SSL, a path or an address.
_ORDINARY = re.compile(r"[\d.]{1,5}[A-Za-z]{0,3}|[A-Z_]+|true|false|yes|no|[\w.:-]*[/:][\w./:-]+|-[\w.:+=-]+")
_LONGEST = 500


def _is_suspect(text: str) -> bool:
    return may_name_secret(text, Doubt.DIFF) or _LOGIN.search(text) is not None


def _readable(line: str, previous: str) -> str | None:
    """Return the line without its end, or None if it cannot be judged by itself."""
    line = line.lstrip("\ufeff").rstrip("\r\n").replace("\t", " ")
    is_continued = previous.rstrip().endswith("\\") and not line.lstrip().startswith("--")
    return None if len(line) > _LONGEST or not line.isprintable() or is_continued else line


def may_hold_secret(line: str, previous: str = "") -> bool:
    """Whether a line has a value under a key like `password`, a word like a token, or free text in an unknown variable.

    previous: the line before it, which may have the name of its `value`.
    """
    text = _readable(line, previous)
    if text is None or is_harmless(line, previous):
        return text is None
    code, *comment = _COMMENT.split(_REFERENCE.sub("0", text), maxsplit=1)
    keys = list(_KEY.finditer(code))
    loose = " ".join((code[: keys[0].start()] if keys else code, *comment))
    if _OPAQUE.search(loose) or _is_suspect(loose) or (not keys and code.strip() and _is_suspect(previous)):
        return True
    ends = [*(key.start() for key in keys[1:]), len(code)]
    return any(_is_secret(key, code[key.end() : end], previous) for key, end in zip(keys, ends, strict=False))


def _is_secret(key: re.Match[str], value: str, previous: str) -> bool:
    name, words = _name_of(key, previous), re.findall(r"""[^\s"',{}\[\]|>\\]+""", value)
    if value.strip() in ("", "=") and key[0].rstrip() == f"{key[1]}=" and key[1].isalnum():
        return True  # the "key" may be Base64 with its padding
    if _is_suspect(name) and not is_harmless_in_file(name):
        return not set(words) <= {"0", "true", "false", "null"}
    if _is_setting(name) or _STRUCTURE.fullmatch(name):
        return _LOGIN.search(value) is not None
    # A schema defines the keys of YAML and Terraform. A variable or a property can be anything.
    is_free = name.isupper() or "." in name or key[0].startswith(f"{key[1]}=")
    is_ordinary = is_harmless_in_file(name) or all(map(_ORDINARY.fullmatch, words))
    has_token = _OPAQUE.search(re.sub(r"\b(?:subnet|sg|vpc)-\w+|arn:\S+", "", value))
    has_option = any(map(may_name_secret, re.findall(r"-(\w+)(?= +\S)", value)))
    return bool(has_token or has_option or (is_free and not is_ordinary))


def _name_of(key: re.Match[str], previous: str) -> str:
    """Return the name of the setting that a matched key stands for.

    The `value` of a variable in Kubernetes belongs to the `name` before it.
    """
    if key[1] != "value":
        return key[1]
    named = re.findall(r"""name["']?:\s*["']?(\w+)""", f"{previous} {key.string[: key.start()]}")
    return str(named[-1]) if named else "UNKNOWN_SECRET"


def is_harmless(line: str, previous: str = "") -> bool:
    """Whether a line has no comment or suspect word, and each key is known, opens a block or has a trivial value."""
    code = _readable(line, previous)
    if code is None or _is_suspect(code) or _COMMENT.search(code):
        return False
    keys = list(_KEY.finditer(code))
    if not keys:
        return _WITHOUT_KEYS.fullmatch(code) is not None
    before = code[: keys[0].start()].strip(" -{[\"'\\")
    return before in ("", "export", "override") and all(_is_known(key, previous) for key in keys)


def _is_known(key: re.Match[str], previous: str) -> bool:
    name, rest = _name_of(key, previous), key.string[key.end() :]
    if key[1] == "value":
        return _is_setting(name) and not _is_suspect(name)
    is_base64 = key[2] == "=" and not rest  # the "key" may be a secret that ends with padding
    return _is_setting(name) or bool(
        _STRUCTURE.fullmatch(name) or _PLAIN.match(rest) or (_OPENING.match(rest) and not is_base64)
    )


def _is_setting(key: str) -> bool:
    name = re.sub(r"^kafka\.(?:cfg\.)?|^spring\.kafka\.producer\.", "", key.lower().replace("_", "."))
    is_of_security = re.search(r"ssl\.|sasl\.|providers|^listener\.name|^confluent\.|^rsm\.|^rlmm\.", name)
    return not is_of_security and (is_known_to_brokers(name) or name in known_names("producer") | known_names("topic"))

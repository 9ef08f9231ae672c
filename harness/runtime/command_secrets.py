"""Finds the secrets in a command of the user's, so that they can be hidden in what it prints.

A secret is known by what stands before it: a name such as `--db-password` or `PGPASSWORD=`, the user of a login, or the
short option of a well-known client. A word with spaces is searched as a command too, because it may be one for `sh -c`.
"""

import os
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from urllib.parse import unquote

from fencepost.histories.text.secret_names import Doubt, is_secret_name, may_name_secret

_NAME = re.compile(r"""(?<![\w.-])([\w.-]++)["']?\s*+[=:]\s*+""")
_VALUE = re.compile(r"""(?:(?:Bearer|Basic|Token) +)?(?:"([^"]*)"|'([^']*)'|([^\s;&,"']{1,4096}))""", re.IGNORECASE)
#: The password of a login, a token in place of the user, that of a webhook, and a password in SQL.
_IN_TEXT = re.compile(
    r"(?:://|^|[=\s])[\w.%+-]*+:(?!//)(\S{1,500})@(?!sha256:)|://([\w%-]{16,})@"
    r"|://\S{0,100}hooks?\b\S{0,100}/([\w-]{20,})|(?:password|identified by) +'([^']+)'|\bBearer +([^\s\"']+)",
    re.IGNORECASE,
)
#: A client, and its short option for the password.
_SHORT_OPTIONS = {
    **dict.fromkeys(("mysql", "mysqladmin", "mysqldump", "mariadb", "mariadb-admin", "cqlsh", "sshpass"), "-p"),
    **dict.fromkeys(("mongo", "mongosh", "mongoexport", "mongoimport", "cypher-shell", "rabbitmqadmin", "login"), "-p"),
    **dict.fromkeys(("redis-cli", "valkey-cli"), "-a"),
    **dict.fromkeys(("sqlcmd", "mosquitto_pub", "mosquitto_sub"), "-P"),
}
_BEFORE_A_LOGIN = ("-u", "--user", "--proxy-user", "--auth")
_VARIABLE = re.compile(r"\$(\w+)|\$\{(\w+)(?::?-([^}]{0,500}))?\}")
_NO_SECRET = re.compile(r"|true|false|none|null|\*+|\$|\{\w+\}|[;&|<>()]+", re.IGNORECASE)
_MOST_NESTED = 3
#: To hide a shorter secret would garble the output, and give the secret away.
SHORTEST_HIDDEN = 4
#: Any value with the word before it, or with `-p`, `-u` or the user of a URL in place of that word.
_ANY_VALUE = re.compile(
    r"""(?=(?:\b(\w++)["']?[\s=:]+(?:bearer |basic )?|\s-[pu]\s*|://[^\s/:]+:)["']?([^\s"'@&;]+))""", re.IGNORECASE
)


def secrets_in_command(command: str | Sequence[str], environment: Mapping[str, str]) -> list[str]:
    """Return the secrets of a line for the shell, or of a program's arguments.

    environment: has the value of a secret that is written as `$NAME`.
    """
    secret_texts = []
    for written in _in_words(_split(command) if isinstance(command, str) else command, _MOST_NESTED):
        if not _VARIABLE.fullmatch(written):
            secret_texts += [written, unquote(written)]
        secret_texts.append(
            _VARIABLE.sub(lambda match: environment.get(match[1] or match[2]) or match[3] or "", written)
        )
    return [secret for secret in dict.fromkeys(secret_texts) if not _NO_SECRET.fullmatch(secret)]


def possible_secrets_in_command(line: str) -> list[str]:
    """Return the secrets of a line for the shell, and the values that only may be secrets, such as that of `--key`."""
    possible = [value for word, value in _ANY_VALUE.findall(line) if not word or may_name_secret(word, Doubt.COMMAND)]
    return [text for text in (*secrets_in_command(line, os.environ), *possible) if len(text) >= SHORTEST_HIDDEN]


def without_command_secrets(argv: Sequence[str]) -> list[str]:
    """Return a program's arguments with stars for their secrets."""
    secrets = "|".join(map(re.escape, sorted(secrets_in_command(argv, {}), key=len, reverse=True)))
    whole = re.compile(rf"(?:(?<![^\W_])|(?<=-[pPa]))(?:{secrets})(?![^\W_])")
    return [whole.sub("***", word) if secrets else word for word in argv]


def _split(line: str) -> list[str]:
    lexer = shlex.shlex(line.replace("\\\n", ""), posix=True, punctuation_chars=True)
    lexer.whitespace_split, lexer.commenters = True, ""
    try:
        return list(lexer)
    except ValueError:  # such as an apostrophe in a comment
        return [word.strip("\"'") for word in line.split()]


def _in_words(argv: Sequence[str], depth: int) -> Iterator[str]:
    short_option = None
    for before, word in pairwise(["", *argv]):
        short_option = None if before in (";", "&&", "||", "|") else short_option
        short_option = _SHORT_OPTIONS.get(os.path.basename(before), short_option)
        name, _, value = word.partition("=")
        if (before == short_option or (before.startswith("-") and is_secret_name(before))) and word[:2] != "--":
            yield word
        elif short_option and word.startswith(short_option):
            yield word.removeprefix(short_option)
        elif is_secret_name(name):
            yield value
        if (before in _BEFORE_A_LOGIN or name in _BEFORE_A_LOGIN) and not re.search(r"\b\d+:\d+$|://", word):
            yield word.partition(":")[2]
        yield from _in_text(word)
        if depth and len(word.split()) > 1:
            yield from _in_words(_split(value if name.lstrip("-").isidentifier() else word), depth - 1)


def _in_text(text: str) -> Iterator[str]:
    for name in _NAME.finditer(text):
        is_host_or_user = text.endswith(("//", "@"), 0, name.start())
        if is_secret_name(name[1]) and not is_host_or_user and (value := _VALUE.match(text, name.end())):
            yield "".join(value.groups(""))
    yield from map("".join, _IN_TEXT.findall(text))

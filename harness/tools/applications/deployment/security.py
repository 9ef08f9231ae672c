"""The TLS and SASL of a live cluster, as the user asks for them and as clients need to know them.

`read_users` parses `--user`. `Security` makes a temporary certificate authority if TLS is wanted, and gives the user's
commands the protocol and the paths of the certificates.
"""

import os
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise

from fencepost.harness.tools.applications.processes.output_tail import printed_forms
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.gateway import LOGIN_REQUESTS
from fencepost.harness.wire.security.mechanisms import OAUTHBEARER, PLAIN
from fencepost.harness.wire.security.tls import Authority
from fencepost.histories.errors import InputError
from fencepost.histories.text import flags

PASSWORD_VARIABLE = "FENCEPOST_PASSWORD"

_MOST_USERS, _LONGEST_TEXT, _MOST_REASONS = 100, 1000, 2
#: Kafka's SCRAM takes only ASCII names.
_NAME = re.compile(r"[!-9;-~]{1,200}")


@dataclass(frozen=True, slots=True)
class Users:
    """The users that may log in to the cluster.

    passwords: by name. Its text shows only the names, so that no message or hash has a password.
    """

    passwords: dict[str, str] = field(repr=False)
    names: tuple[str, ...]

    def hidden_in(self, argv: Sequence[str]) -> list[str]:
        """Return a command line in which `--user` has only the name, and other words have stars for the passwords."""
        names = {f"{name}:{password}": name for name, password in self.passwords.items()}
        options = {f"--user={given}": f"--user={name}" for given, name in names.items()}
        secrets = sorted(self.passwords.values(), key=len, reverse=True)
        # A short password is hidden only as a whole word, or it would garble the line.
        forms = [re.escape(form) for secret in secrets for form in printed_forms(secret)]
        secret = re.compile("|".join([*forms, *(rf"(?<![\w-]){re.escape(secret)}(?![\w-])" for secret in secrets)]))

        def hidden(before: str, word: str) -> str:
            if before == "--user" and (word in names or word in self.names):
                return names.get(word, word)
            return options.get(word) or secret.sub("***", word)

        return [hidden(before, word) for before, word in pairwise(["", *argv])]


#: `NAME:PASSWORD` or `NAME`, several of them, or a mapping from names to passwords.
GivenUsers = Users | str | Iterable[str] | Mapping[str, str]


def read_users(given: GivenUsers) -> Users:
    """Parse the SASL users. A name alone takes its password from the environment.

    Raises InputError, whose message has no password.
    """
    if isinstance(given, Users):
        return given
    texts = [given] if isinstance(given, str) else given
    pairs = list(given.items() if isinstance(given, Mapping) else map(_pair, texts))
    for name, password in pairs:
        if not isinstance(name, str) or not _NAME.fullmatch(name):
            raise InputError(f"{flags.USER}: write NAME:PASSWORD; a name has 1 to 200 ASCII characters, without spaces")
        if not isinstance(password, str) or not re.fullmatch(f"[^\0\ud800-\udfff]{{1,{_LONGEST_TEXT}}}", password):
            raise InputError(f"{flags.USER} {name}: the password must be text of 1 to {_LONGEST_TEXT:,} characters")
    if len(dict(pairs)) < len(pairs) or len(pairs) > _MOST_USERS:
        raise InputError(f"{flags.USER}: give each name once, and at most {_MOST_USERS} names")
    return Users(dict(pairs), tuple(name for name, _ in pairs))


def _pair(text: str) -> tuple[str, str]:
    name, colon, password = str(text).partition(":")
    if colon:
        return name, password
    for variable in (f"{PASSWORD_VARIABLE}_{re.sub('[^A-Z0-9]', '_', name.upper())}", PASSWORD_VARIABLE):
        if os.environ.get(variable) == "":
            raise InputError(f"{flags.USER}: the variable {variable} is empty; set it to the password")
        if variable in os.environ:
            return name, os.environ[variable]
    # The text is not shown, because it could be a password with the wrong separator.
    raise InputError(f"{flags.USER}: write NAME:PASSWORD, or give only the name and set {PASSWORD_VARIABLE}")


class Security:
    """The security protocol and the certificates that clients need to connect to the cluster.

    hosts: the cluster's names.
    variables: for the environment of the user's commands; they have no password.
    Raises InputError.
    """

    def __init__(self, users: Users, tls: bool, client_certs: bool, hosts: Iterable[str], oauth: bool) -> None:
        self.authority = authority = Authority(hosts, client_certs) if tls or client_certs else None
        self.protocol = ("SASL_" if users.names or oauth else "") + ("PLAINTEXT" if authority is None else "SSL")
        files = {} if authority is None else {"ca_file": authority.ca_file, "trust_store": authority.trust_store}
        files |= {"client_cert_file": authority.client_file} if authority and authority.client_file else {}
        #: The same as `variables`, by the names that they have in JSON.
        self.fields = {"security_protocol": self.protocol, **{name: str(path) for name, path in files.items()}}
        self.variables = {f"FENCEPOST_{name.upper()}": value for name, value in self.fields.items()}
        self._first_user = next(iter(users.passwords.items()), None)

    def client_properties(self, token_url: str | None) -> dict[str, str]:
        """Return the properties with which a client connects as the first user, by librdkafka's names."""
        properties = {} if self.protocol == "PLAINTEXT" else {"security.protocol": self.protocol}
        if "ca_file" in self.fields:
            properties["ssl.ca.location"] = self.fields["ca_file"]
        if "client_cert_file" in self.fields:
            properties |= dict.fromkeys(
                ("ssl.certificate.location", "ssl.key.location"), self.fields["client_cert_file"]
            )
        if token_url is not None:
            client_id, secret = self._first_user or ("driver", "any-secret-will-do")
            properties |= {
                "sasl.mechanism": OAUTHBEARER,
                "sasl.oauthbearer.method": "oidc",
                "sasl.oauthbearer.token.endpoint.url": token_url,
                "sasl.oauthbearer.client.id": client_id,
                "sasl.oauthbearer.client.secret": secret,
            }
        elif self._first_user is not None:
            properties |= {
                "sasl.mechanism": PLAIN,
                "sasl.username": self._first_user[0],
                "sasl.password": self._first_user[1],
            }
        return properties

    def close(self) -> None:
        """Delete the certificates and their keys."""
        if self.authority is not None:
            self.authority.close()


def why_shut_out(execution: WireExecution, used_apis: set[str]) -> list[str]:
    """Return how the application's TLS or SASL differs from the cluster's, if it never got past its login."""
    return list(execution.context.shut_out)[:_MOST_REASONS] if used_apis <= LOGIN_REQUESTS else []

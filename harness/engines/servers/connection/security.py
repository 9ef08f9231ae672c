"""Translates the security settings of a Java client (`security.protocol`, `sasl.*`, `ssl.*`) for kafka-python.

A password never gets into a message. A security setting that Java would apply and kafka-python cannot is refused, so
that a connection is never less safe than the user asked for. Other properties have no effect.
"""

import os
import re
from dataclasses import replace
from pathlib import Path
from typing import Any

from fencepost.harness.engines.servers.connection.jaas import login_options
from fencepost.harness.engines.servers.connection.tls import Given, tls_context
from fencepost.histories.errors import InputError
from fencepost.model.configuration.properties_file import Property, read_properties_file

_PROTOCOLS = ("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")
_PASSWORD_MECHANISMS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")
_IDENTIFICATION = "ssl.endpoint.identification.algorithm"
_HONOURED = frozenset(
    (
        "security.protocol",
        "ssl.truststore.location",
        "ssl.truststore.password",
        "ssl.truststore.certificates",
        "ssl.keystore.location",
        "ssl.keystore.password",
        "ssl.keystore.key",
        "ssl.keystore.certificate.chain",
        "ssl.key.password",
        "ssl.protocol",
        "ssl.enabled.protocols",
        "sasl.mechanism",
        "sasl.jaas.config",
    )
)
#: Settings that are supported only with these values (in upper case).
_VALUES = {
    _IDENTIFICATION: ("HTTPS",),
    **dict.fromkeys(("ssl.truststore.type", "ssl.keystore.type"), ("JKS", "JCEKS", "PKCS12", "PEM")),
    **dict.fromkeys(("ssl.keymanager.algorithm", "ssl.trustmanager.algorithm"), ("SUNX509", "NEWSUNX509", "PKIX")),
}
#: Settings of brokers, or of mechanisms that are refused anyway. Java's client ignores them, too.
_IGNORED = (
    "sasl.kerberos.",
    "sasl.oauthbearer.",
    "sasl.login.refresh.",
    "sasl.login.retry.",
    "sasl.login.connect.",
    "sasl.login.read.",
    "sasl.enabled.mechanisms",
    "sasl.mechanism.",
    "ssl.client.auth",
    "ssl.principal.",
    "security.inter.broker.protocol",
)
#: A value that a config provider supplies (KIP-297): ${provider:[path:]key}.
_VARIABLE = re.compile(r"\$\{([^}:]*):(?:([^}]*?):)?([^}]*)\}")
_PROVIDERS = "org.apache.kafka.common.config.provider."


def security_arguments(properties: list[Property]) -> dict[str, Any]:
    """Return the security settings as arguments for any kafka-python client. Raises InputError, in one line."""
    last = {item.name: replace(item, value=item.value.strip()) for item in properties}
    given = {
        name: _resolved(item, last)
        for name, item in last.items()
        if item.value and name.startswith(("security.", "ssl.", "sasl."))
    }
    protocol = given["security.protocol"].value.upper() if "security.protocol" in given else "PLAINTEXT"
    if protocol not in _PROTOCOLS:
        raise InputError(
            f"{given['security.protocol'].origin}: security.protocol must be one of {', '.join(_PROTOCOLS)}"
        )
    arguments: dict[str, Any] = {"security_protocol": protocol}
    if "SASL" in protocol:
        arguments |= _login(given)
    for name, item in given.items():
        # Java reads ssl.* only for a protocol with SSL, and sasl.* only for one with SASL.
        if name.startswith("security.") or name.partition(".")[0].upper() in protocol.split("_"):
            _check_honoured(item)
    if "SSL" in protocol:
        arguments["ssl_context"] = context = tls_context(given)
        # An empty value turns the check of the host name off. A missing value leaves it on.
        context.check_hostname = _IDENTIFICATION not in last or _IDENTIFICATION in given
    return arguments


def _check_honoured(item: Property) -> None:
    if item.name in _VALUES:
        if item.value.upper() not in _VALUES[item.name]:
            empty = ", or empty" if item.name == _IDENTIFICATION else ""
            raise InputError(f"{item.origin}: {item.name} must be {' or '.join(_VALUES[item.name])}{empty}")
    elif item.name not in _HONOURED and not item.name.startswith(_IGNORED):
        raise InputError(
            f"{item.origin}: {item.name} has no counterpart in the Python client; remove it if the "
            "cluster does not need it"
        )


def _login(given: Given) -> dict[str, Any]:
    mechanism = given["sasl.mechanism"].value.upper() if "sasl.mechanism" in given else "GSSAPI"
    if mechanism not in _PASSWORD_MECHANISMS:
        where = given["sasl.mechanism"].origin if "sasl.mechanism" in given else "sasl.mechanism is not set"
        raise InputError(
            f"{where}: {mechanism} is not supported; use a listener with {', '.join(_PASSWORD_MECHANISMS)}"
        )
    jaas = given.get("sasl.jaas.config")
    if jaas is None:
        raise InputError(
            f"{given['sasl.mechanism'].origin}: sasl.mechanism={mechanism} needs sasl.jaas.config with "
            "a username and a password"
        )
    options = login_options(jaas)
    if not (options.get("username") and options.get("password")):
        raise InputError(
            f"{jaas.origin}: sasl.jaas.config must have a username and a password, as in "
            '...PlainLoginModule required username="alice" password="...";'
        )
    if options.get("tokenauth", "").lower() == "true":
        raise InputError(f"{jaas.origin}: a delegation token (tokenauth) is not supported; use a SCRAM user")
    user = options["username"]
    if mechanism != "PLAIN":
        user = user.replace("=", "=3D").replace(",", "=2C")  # RFC 5802, section 5.1; the library omits this
    return {"sasl_mechanism": mechanism, "sasl_plain_username": user, "sasl_plain_password": options["password"]}


def _resolved(item: Property, properties: Given) -> Property:
    """Fill in the variables of Kafka's own config providers. As in Java, other variables stay as they are."""
    listed = properties.get("config.providers")
    providers = [name.strip() for name in listed.value.split(",")] if listed else []

    def value_of(variable: re.Match[str]) -> str:
        provider, path, key = variable[1], variable[2] or "", variable[3]
        if provider not in providers:
            return variable[0]
        named = properties.get(f"config.providers.{provider}.class")
        value = _provided(named.value.removeprefix(_PROVIDERS) if named else "", path, key, item)
        if value is None:
            raise InputError(f"{item.origin}: {item.name}: the config provider {provider} has no {key}")
        return value

    return replace(item, value=_VARIABLE.sub(value_of, item.value).strip())


def _provided(provider_class: str, path: str, key: str, item: Property) -> str | None:
    if provider_class == "EnvVarConfigProvider":
        return os.environ.get(key)
    if provider_class == "FileConfigProvider":
        return {each.name: each.value for each in read_properties_file(Path(path))}.get(key)
    if provider_class != "DirectoryConfigProvider":
        raise InputError(
            f"{item.origin}: {item.name} needs a config provider that is not supported; use "
            "Kafka's EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider"
        )
    try:
        return (Path(path) / key).read_text(encoding="utf-8")
    except OSError, ValueError:
        return None

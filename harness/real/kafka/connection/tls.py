"""Builds a Python `SSLContext` from the `ssl.*` properties of a Java client.

Stores may be PEM, PKCS12 or JKS. The content decides the format, because Java also reads PKCS12 under the type JKS.
Python reads only PEM, so `openssl` converts PKCS12, and Java's `keytool` converts JKS.
"""

import os
import re
import shutil
import ssl
import subprocess
import tempfile
import textwrap
from collections.abc import Mapping
from pathlib import Path
from secrets import token_hex
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.model.configuration.properties_file import Property

Given = Mapping[str, Property]

_VERSIONS = {"TLSv1.2": ssl.TLSVersion.TLSv1_2, "TLSv1.3": ssl.TLSVersion.TLSv1_3}
#: Java disables these (jdk.tls.disabledAlgorithms), even if they are listed.
_OLD_VERSIONS = ("TLSv1", "TLSv1.1", "SSLv2", "SSLv3", "SSLv2Hello")
#: Kafka's parser accepts any white space in and around the base64 (DefaultSslEngineFactory.PemParser).
_PEM = re.compile(r"-+BEGIN\s*([A-Z0-9 ]+?)\s*-+([A-Za-z0-9+/=\s]+)-+END\s*\1\s*-+")
_JAVA_MAGIC = (b"\xfe\xed\xfe\xed", b"\xce\xce\xce\xce")
_MAX_BYTES = 16 << 20
_TOOL_S = 120


class TlsContext(ssl.SSLContext):
    """A context that also keeps its certificates and its key in PEM, for librdkafka. Each is empty if not given."""

    trusted = chain = key = key_password = ""


def tls_context(given: Given) -> TlsContext:
    """Return a context with the truststore, the keystore and the TLS versions. Raises InputError, in one line."""
    context = TlsContext(ssl.PROTOCOL_TLS_CLIENT)
    # Java trusts each certificate of a truststore, also one that is not a root.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    versions = _versions(given)
    context.minimum_version, context.maximum_version = min(versions), max(versions)
    _load_truststore(context, given)
    _load_keystore(context, given)
    return context


def _versions(given: Given) -> list[ssl.TLSVersion]:
    names = list(_VERSIONS)
    enabled, protocol = given.get("ssl.enabled.protocols"), given.get("ssl.protocol")
    if enabled is not None:
        listed = [name.strip() for name in enabled.value.split(",") if name.strip()]
        names = [name for name in listed if name in _VERSIONS]
        if not names or set(listed) - {*_VERSIONS, *_OLD_VERSIONS}:
            raise InputError(f"{enabled.origin}: ssl.enabled.protocols must list TLSv1.2, TLSv1.3 or both")
    if protocol is None or protocol.value.upper() in ("TLS", "SSL", "TLSV1.3"):
        return [_VERSIONS[name] for name in names]
    if protocol.value.upper() != "TLSV1.2" or "TLSv1.2" not in names:
        raise InputError(
            f"{protocol.origin}: ssl.protocol must be TLSv1.3, or TLSv1.2 if ssl.enabled.protocols lists that"
        )
    return [ssl.TLSVersion.TLSv1_2]


def _blocks(text: str, kind: str) -> str:
    """Return the PEM blocks of one kind (CERTIFICATE, PRIVATE KEY), in the strict form that OpenSSL needs."""
    return "".join(
        f"-----BEGIN {label}-----\n{textwrap.fill(''.join(body.split()), 64)}\n-----END {label}-----\n"
        for label, body in _PEM.findall(text)
        if label.endswith(kind)
    )


# --- the truststore ---------------------------------------------------------------------------------------------------


def _load_truststore(context: TlsContext, given: Given) -> None:
    source = _one_of(given, "ssl.truststore.certificates", "ssl.truststore.location")
    if source is None:
        context.load_default_certs()
        return
    text = source.value if source.name.endswith("certificates") else _truststore(source, given)
    context.trusted = _blocks(text, "CERTIFICATE")
    try:
        context.load_verify_locations(cadata=context.trusted)
    except (ssl.SSLError, ValueError):
        raise InputError(f"{source.origin}: the truststore holds no certificate that can be read") from None


def _truststore(store: Property, given: Given) -> str:
    content, password = _content(store), given.get("ssl.truststore.password")
    if content.startswith(_JAVA_MAGIC):
        option = [] if password is None else ["-storepass:env", "FENCEPOST_STORE"]
        return _tool(store, ["keytool", "-list", "-rfc", "-keystore", store.value, *option], STORE=_value(password))
    return _pkcs12(store, store.value, _value(password), "-nokeys") if _is_der(content) else content.decode("latin-1")


# --- the keystore -----------------------------------------------------------------------------------------------------


def _load_keystore(context: TlsContext, given: Given) -> None:
    """Load the client's own certificate and key, if there are any."""
    source = _one_of(given, "ssl.keystore.key", "ssl.keystore.location")
    chain = given.get("ssl.keystore.certificate.chain")
    if chain is not None and "ssl.keystore.key" not in given:
        raise InputError(f"{chain.origin}: ssl.keystore.certificate.chain needs ssl.keystore.key")
    if source is None:
        return
    with tempfile.TemporaryDirectory() as folder:  # only its owner can enter it
        text, password = (
            (f"{source.value}\n{_value(chain)}", _value(given.get("ssl.key.password")))
            if (source.name.endswith("key"))
            else _keystore(source, given, Path(folder))
        )
        file = Path(folder) / "client.pem"
        context.key, context.chain = _blocks(text, "PRIVATE KEY"), _blocks(text, "CERTIFICATE")
        context.key_password = password
        file.write_text(context.key + context.chain, encoding="ascii")
        try:
            # Without a password OpenSSL would ask for it at the terminal.
            context.load_cert_chain(file, password=password)
        except (ssl.SSLError, ValueError):
            raise InputError(
                f"{source.origin}: the key and its certificate cannot be loaded; are both there, and is "
                "ssl.key.password right?"
            ) from None


def _keystore(store: Property, given: Given, folder: Path) -> tuple[str, str]:
    """Return the key and its certificates in PEM, and the key's password."""
    content, path = _content(store), store.value
    password, key_password = _value(given.get("ssl.keystore.password")), _value(given.get("ssl.key.password"))
    if content.startswith(_JAVA_MAGIC):
        path, converted = str(folder / "client.p12"), token_hex(16)
        listing = _tool(
            store,
            [
                "keytool",
                "-J-Duser.language=en",
                "-list",
                "-rfc",
                "-keystore",
                store.value,
                "-storepass:env",
                "FENCEPOST_STORE",
            ],
            STORE=password,
        )
        alias = re.search(r"^Alias name: (.*)\n.*\nEntry type: PrivateKeyEntry", listing, re.MULTILINE)
        if alias is None:
            raise InputError(f"{store.origin}: {store.value} holds no private key")
        _tool(
            store,
            [
                "keytool",
                "-importkeystore",
                "-noprompt",
                "-srckeystore",
                store.value,
                "-srcalias",
                alias[1],
                "-srcstorepass:env",
                "FENCEPOST_STORE",
                "-srckeypass:env",
                "FENCEPOST_KEY",
                "-destkeystore",
                path,
                "-deststoretype",
                "PKCS12",
                "-deststorepass:env",
                "FENCEPOST_NEW",
                "-destkeypass:env",
                "FENCEPOST_NEW",
            ],
            STORE=password,
            KEY=key_password or password,
            NEW=converted,
        )
        password = converted
    elif not _is_der(content):
        return content.decode("latin-1"), key_password
    # The key stays encrypted on the disk. Its own certificate must come first.
    new = token_hex(16)
    bags = _pkcs12(store, path, password, "-passout", "env:FENCEPOST_NEW", NEW=new).split("Bag Attributes")
    return "".join(sorted(bags, key=lambda bag: "localKeyID" not in bag)), new


# --- files and tools --------------------------------------------------------------------------------------------------


def _one_of(given: Given, inline: str, location: str) -> Property | None:
    if inline in given and location in given:
        raise InputError(f"{given[location].origin}: {location} cannot be used with {inline}; remove one of them")
    return given.get(inline) or given.get(location)


def _value(item: Property | None) -> str:
    return "" if item is None else item.value


def _content(store: Property) -> bytes:
    try:
        with open(store.value, "rb") as file:
            return file.read(_MAX_BYTES)
    except (OSError, ValueError) as error:
        why = error.strerror if isinstance(error, OSError) else "it is not a valid path"
        raise InputError(f"{store.origin}: {store.value} cannot be read: {why}") from None


def _is_der(content: bytes) -> bool:
    """Return whether the content begins like a long ASN.1 sequence."""
    return content[:1] == b"\x30" and content[1:2] >= b"\x80"


def _pkcs12(store: Property, path: str, password: str, *options: str, **passwords: str) -> str:
    command = ["openssl", "pkcs12", "-in", path, "-passin", "env:FENCEPOST_STORE", *options]
    try:
        return _tool(store, command, STORE=password, **passwords)
    except InputError:
        # Java 8 encrypts with RC2, which OpenSSL 3 reads only on request.
        return _tool(store, [*command, "-legacy"], STORE=password, **passwords)


def _tool(store: Property, command: list[str], **passwords: str) -> str:
    """Run `keytool` or `openssl` and return its output. Passwords go in the environment, as arguments are public."""
    kind, tool = store.name.split(".")[1], command[0]
    in_java_home = os.environ.get("JAVA_HOME") and shutil.which(tool, path=f"{os.environ['JAVA_HOME']}/bin")
    program = in_java_home or shutil.which(tool)
    if not program:
        raise InputError(
            f"{store.origin}: reading this {kind} needs {tool}, which is not installed; install it, or "
            f"convert the {kind} to PEM"
        )
    try:
        done = subprocess.run(
            [program, *command[1:]],
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=_TOOL_S,
            stdin=subprocess.DEVNULL,
            env={**os.environ, **{f"FENCEPOST_{name}": value for name, value in passwords.items()}},
        )
    except (OSError, ValueError, subprocess.TimeoutExpired) as error:
        raise InputError(f"{store.origin}: {tool} cannot be run ({type(error).__name__})") from None
    if done.returncode:
        also = " and ssl.key.password" if kind == "keystore" else ""
        raise InputError(f"{store.origin}: {tool} cannot open {store.value}; check ssl.{kind}.password{also}")
    return done.stdout


def allows_tls_1_2(security: Mapping[str, Any]) -> bool:
    """Return whether the user's settings allow TLS 1.2, which librdkafka cannot turn off."""
    context = security.get("ssl_context")
    return context is None or context.minimum_version <= ssl.TLSVersion.TLSv1_2

"""Builds a Python `SSLContext` from the `ssl.*` properties of a Java client.

Stores may be PEM, PKCS12 or JKS. The content decides the format, because Java also reads PKCS12 under the type JKS.
Python reads only PEM, so `cryptography` converts PKCS12, and Java's `keytool` converts JKS.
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

from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, Encoding, PrivateFormat, pkcs12

from fencepost.histories.errors import InputError
from fencepost.model.configuration.properties_file import Property

type Given = Mapping[str, Property]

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
    except ssl.SSLError, ValueError:
        raise InputError(f"{source.origin}: the truststore holds no certificate that can be read") from None


def _truststore(store: Property, given: Given) -> str:
    content, password = _content(store), given.get("ssl.truststore.password")
    if content.startswith(_JAVA_MAGIC):
        option = [] if password is None else ["-storepass:env", "FENCEPOST_STORE"]
        return _keytool(store, ["-list", "-rfc", "-keystore", store.value, *option], STORE=_value(password))
    return _certificates(_pkcs12(store, content, _value(password))) if _is_der(content) else content.decode("latin-1")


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
        except ssl.SSLError, ValueError:
            raise InputError(
                f"{source.origin}: the key and its certificate cannot be loaded; are both there, and is "
                "ssl.key.password right?"
            ) from None


def _keystore(store: Property, given: Given, folder: Path) -> tuple[str, str]:
    """Return the key and its certificates in PEM, and the key's password."""
    content = _content(store)
    password, key_password = _value(given.get("ssl.keystore.password")), _value(given.get("ssl.key.password"))
    if content.startswith(_JAVA_MAGIC):
        path, converted = str(folder / "client.p12"), token_hex(16)
        listing = _keytool(
            store,
            [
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
        _keytool(
            store,
            [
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
        content, password = Path(path).read_bytes(), converted
    elif not _is_der(content):
        return content.decode("latin-1"), key_password
    opened, new = _pkcs12(store, content, password), token_hex(16)
    if opened.key is None:
        raise InputError(f"{store.origin}: {store.value} holds no private key")
    # The key stays encrypted on the disk.
    key = opened.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(new.encode()))
    return key.decode() + _certificates(opened), new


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


def _pkcs12(store: Property, content: bytes, password: str) -> pkcs12.PKCS12KeyAndCertificates:
    try:
        return pkcs12.load_pkcs12(content, password.encode() or None)
    except ValueError:
        raise _unopened(store) from None


def _certificates(opened: pkcs12.PKCS12KeyAndCertificates) -> str:
    """Return a store's certificates in PEM, that of its key first."""
    found = filter(None, (opened.cert, *opened.additional_certs))
    return "".join(entry.certificate.public_bytes(Encoding.PEM).decode() for entry in found)


def _unopened(store: Property) -> InputError:
    kind = store.name.split(".")[1]
    also = " and ssl.key.password" if kind == "keystore" else ""
    return InputError(f"{store.origin}: cannot open {store.value}; check ssl.{kind}.password{also}")


def _keytool(store: Property, arguments: list[str], **passwords: str) -> str:
    """Run `keytool` and return its output. Passwords go in the environment, as arguments are public."""
    kind, tool = store.name.split(".")[1], "keytool"
    in_java_home = os.environ.get("JAVA_HOME") and shutil.which(tool, path=f"{os.environ['JAVA_HOME']}/bin")
    program = in_java_home or shutil.which(tool)
    if not program:
        raise InputError(
            f"{store.origin}: reading this {kind} needs {tool}, which is not installed; install it, or "
            f"convert the {kind} to PEM"
        )
    try:
        done = subprocess.run(
            [program, *arguments],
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
        raise _unopened(store)
    return done.stdout


def allows_tls_1_2(security: Mapping[str, Any]) -> bool:
    """Return whether the user's settings allow TLS 1.2, which librdkafka cannot turn off."""
    context = security.get("ssl_context")
    return context is None or context.minimum_version <= ssl.TLSVersion.TLSv1_2

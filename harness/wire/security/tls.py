"""TLS for the brokers' ports, with a certificate authority that lasts for one run.

The handshake takes place at the socket, outside the simulation, so faults do not delay it. A run records the bytes
inside the encryption.
"""

import contextlib
import ipaddress
import ssl
import tempfile
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING

from fencepost.histories.errors import InputError
from fencepost.histories.text import flags

if TYPE_CHECKING:
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey

#: The subject of the certificate for clients, which is their principal unless they log in.
CLIENT_NAME = "client"
#: Not every client says why it gives up.
ABANDONED = "the client left during the TLS handshake; it must trust FENCEPOST_CA_FILE"

_AUTHORITY_NAME = "Fencepost test authority"
_LOCAL_NAMES = ("localhost", "127.0.0.1", "::1")
_HANDSHAKE_RECORD = 0x16
_READ_BYTES = 1 << 16


class Authority:
    """A new certificate authority, and its files in a private temporary folder until `close`.

    Its own key is never written.
    hosts: the names and addresses that the brokers' certificate is for, beside those of loopback.
    ca_file: its certificate in PEM.
    trust_store: the same in PKCS12, without a password.
    client_file: a key and its certificate in PEM, if clients must show one.
    Raises InputError.
    """

    def __init__(self, hosts: Iterable[str], requires_certificates: bool) -> None:
        from cryptography import x509
        from cryptography.hazmat.primitives import serialization
        from cryptography.hazmat.primitives.serialization import pkcs12

        names = x509.SubjectAlternativeName(map(_general_name, dict.fromkeys((*_LOCAL_NAMES, *hosts))))
        self._key = _new_key()
        own = self._certificate(_AUTHORITY_NAME, self._key)
        self._folder = tempfile.TemporaryDirectory(prefix="fencepost-tls-", ignore_cleanup_errors=True)
        self.ca_file = self._write("ca.pem", own.public_bytes(serialization.Encoding.PEM))
        trusted = [pkcs12.PKCS12Certificate(own, b"fencepost")]
        store = pkcs12.serialize_java_truststore(trusted, serialization.NoEncryption())
        self.trust_store = self._write("truststore.p12", store)
        self.client_file = self._identity(CLIENT_NAME) if requires_certificates else None
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(broker_file := self._identity("broker", names))
        broker_file.unlink()
        if requires_certificates:
            self.context.verify_mode = ssl.CERT_REQUIRED
            self.context.load_verify_locations(self.ca_file)

    def close(self) -> None:
        """Delete the files."""
        self._folder.cleanup()

    def _write(self, name: str, data: bytes) -> Path:
        path = Path(self._folder.name, name)
        path.write_bytes(data)
        return path

    def _identity(self, name: str, *extensions: x509.ExtensionType) -> Path:
        """Write a new key and its certificate to one file. Java reads only keys in PKCS8."""
        from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

        key = _new_key()
        private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        return self._write(
            f"{name}.pem", private + self._certificate(name, key, *extensions).public_bytes(Encoding.PEM)
        )

    def _certificate(
        self, name: str, key: EllipticCurvePrivateKey, *extensions: x509.ExtensionType
    ) -> x509.Certificate:
        """Return a certificate for a name and a key, signed by this authority.

        The extensions are those that OpenSSL's strict mode demands, which Python uses.
        """
        from cryptography import x509
        from cryptography.hazmat.primitives.hashes import SHA256

        is_authority, now = key is self._key, datetime.now(UTC)
        issuer, subject = (
            x509.Name.from_rfc4514_string(f"CN={common_name}") for common_name in (_AUTHORITY_NAME, name)
        )
        builder = x509.CertificateBuilder(
            issuer, subject, key.public_key(), x509.random_serial_number(), now - timedelta(1), now + timedelta(365)
        )
        usage = x509.KeyUsage(
            digital_signature=True,
            content_commitment=False,
            key_encipherment=False,
            data_encipherment=False,
            key_agreement=False,
            key_cert_sign=is_authority,
            crl_sign=is_authority,
            encipher_only=False,
            decipher_only=False,
        )
        for critical in (x509.BasicConstraints(is_authority, None), usage):
            builder = builder.add_extension(critical, critical=True)
        purposes = [] if is_authority else [x509.ExtendedKeyUsage([x509.OID_SERVER_AUTH, x509.OID_CLIENT_AUTH])]
        for extension in (
            x509.SubjectKeyIdentifier.from_public_key(key.public_key()),
            x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key()),
            *purposes,
            *extensions,
        ):
            builder = builder.add_extension(extension, critical=False)
        return builder.sign(self._key, SHA256())


def _new_key() -> EllipticCurvePrivateKey:
    from cryptography.hazmat.primitives.asymmetric import ec

    return ec.generate_private_key(ec.SECP256R1())


def _general_name(host: str) -> x509.GeneralName:
    from cryptography import x509

    with contextlib.suppress(ValueError):
        return x509.IPAddress(ipaddress.ip_address(host))
    try:
        return x509.DNSName(host.encode("idna").decode())
    except ValueError:
        raise InputError(f"{host!r:.60}: a certificate cannot have this host name") from None


class TlsConnection:
    """The server's end of one connection.

    has_certificate: the client has shown one of the authority.
    problem: why it cannot go on, in words for the user; "" if the client has ended it; None while it works.
    """

    def __init__(self, authority: Authority) -> None:
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = authority.context.wrap_bio(self._incoming, self._outgoing, server_side=True)
        self._has_begun = self._is_ready = self.has_certificate = False
        self.problem: str | None = None

    @property
    def is_shaking_hands(self) -> bool:
        """Whether the handshake has begun, and has neither succeeded nor failed."""
        return self._has_begun and not self._is_ready and self.problem is None

    def decrypt(self, data: bytes) -> bytes:
        """Take bytes from the socket, and return the client's bytes in them. Call `encrypt` afterwards."""
        if not self._has_begun and data[0] != _HANDSHAKE_RECORD:
            self.problem = (
                "the client does not use TLS; set its security.protocol to SSL or SASL_SSL, or remove " + flags.TLS
            )
            return b""
        self._has_begun, parts = True, []
        self._incoming.write(data)
        try:
            if not self._is_ready:
                self._tls.do_handshake()
                self._is_ready, self.has_certificate = True, bool(self._tls.getpeercert())
            while part := self._tls.read(_READ_BYTES):
                parts.append(part)
            self.problem = ""
        except ssl.SSLWantReadError:
            pass
        except ssl.SSLError as error:
            self.problem = "" if isinstance(error, ssl.SSLZeroReturnError) else _explained(error.reason or "")
        return b"".join(parts)

    def encrypt(self, data: bytes | None) -> bytes:
        """Return what the socket must send, with these bytes for the client. None ends the connection."""
        if self._is_ready and self.problem is None:
            with contextlib.suppress(ssl.SSLError):
                if data is None:
                    self._tls.unwrap()
                elif data:
                    self._tls.write(data)
        return self._outgoing.read()


def _explained(reason: str) -> str:
    """Say in the user's terms why a TLS handshake has failed.

    reason: OpenSSL's name of the error.
    """
    words = reason.lower().replace("_", " ")
    if reason in ("PEER_DID_NOT_RETURN_A_CERTIFICATE", "CERTIFICATE_VERIFY_FAILED"):
        return (
            "the client has no certificate of this run; give it FENCEPOST_CLIENT_CERT_FILE, or remove "
            + flags.CLIENT_CERTS
        )
    if "UNKNOWN_CA" in reason or "CERTIFICATE" in reason:
        return f"the client does not trust the brokers ({words}); give it FENCEPOST_CA_FILE"
    return f"TLS failed ({words}); the client needs TLS 1.2 or 1.3, and must trust FENCEPOST_CA_FILE"

"""The security settings of --command-config: SASL, TLS and config providers."""

import ssl
import subprocess
from pathlib import Path

import pytest

from fencepost.harness.options.cluster_files.reading.command_config import read_command_config
from fencepost.histories.errors import InputError

_JAAS = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="se\\\\"cret;";'
_LOGIN = ("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN")
_SECRET = 'se"cret;'


def _config(folder: Path, *lines: str) -> Path:
    path = folder / "client.properties"
    path.write_text("\n".join(lines) + "\n")
    return path


@pytest.fixture(scope="module")
def certificate(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A key and its certificate in one PEM file."""
    folder = tmp_path_factory.mktemp("tls")
    subprocess.run(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "rsa:2048",
            "-nodes",
            "-subj",
            "/CN=localhost",
            "-keyout",
            "key.pem",
            "-out",
            "certificate.pem",
        ],
        cwd=folder,
        check=True,
        capture_output=True,
    )
    both = folder / "both.pem"
    both.write_text((folder / "key.pem").read_text() + (folder / "certificate.pem").read_text())
    return both


def test_without_a_protocol_connections_are_plain(tmp_path: Path) -> None:
    assert read_command_config(_config(tmp_path, "client.id=x")) == {"security_protocol": "PLAINTEXT"}


def test_an_empty_file_is_accepted_and_one_of_another_form_is_not(tmp_path: Path) -> None:
    assert read_command_config(_config(tmp_path, "# nothing")) == {"security_protocol": "PLAINTEXT"}
    with pytest.raises(InputError, match="give a client's properties"):
        read_command_config(_config(tmp_path, "tickTime=2000", "dataDir=/data", "clientPort=2181"))


def test_user_and_password_are_those_of_the_login_module(tmp_path: Path) -> None:
    given = read_command_config(
        _config(
            tmp_path, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512", f"sasl.jaas.config={_JAAS}"
        )
    )
    assert given == {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "SCRAM-SHA-512",
        "sasl_plain_username": "alice",
        "sasl_plain_password": _SECRET,
    }


@pytest.mark.slow  # it needs openssl
def test_certificates_in_pem_are_loaded_as_truststore_and_keystore(tmp_path: Path, certificate: Path) -> None:
    context = read_command_config(
        _config(
            tmp_path,
            "security.protocol=SSL",
            "ssl.truststore.type=PEM",
            f"ssl.truststore.location={certificate}",
            "ssl.keystore.type=PEM",
            f"ssl.keystore.location={certificate}",
        )
    )["ssl_context"]
    assert isinstance(context, ssl.SSLContext)
    assert (len(context.get_ca_certs()), context.check_hostname) == (1, True)


@pytest.mark.parametrize(
    ("options", "password"),
    [
        ("username='alice' password='a \"b\" c=d;';", 'a "b" c=d;'),
        ("username = alice\\n password = x-1 ;", "x-1"),
        ('/* password="old" */ username="alice" password="a//b"; // password="older"', "a//b"),
        (r"username='alice' password='it\\'s\\t\\101';", "it's\tA"),
    ],
)
def test_jaas_is_read_as_java_reads_it(tmp_path: Path, options: str, password: str) -> None:
    given = read_command_config(
        _config(
            tmp_path,
            *_LOGIN,
            "sasl.kerberos.service.name=kafka",
            "ssl.cipher.suites=unused",
            f"sasl.jaas.config=a.Module required {options}",
        )
    )
    assert (given["sasl_plain_username"], given["sasl_plain_password"]) == ("alice", password)


def test_kafkas_config_providers_supply_values(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("WHO", "alice")
    (tmp_path / "secrets").write_text("word=one\n")
    (tmp_path / "more").write_text("two")
    providers = {"env": "EnvVar", "file": "File", "dir": "Directory"}
    given = read_command_config(
        _config(
            tmp_path,
            *_LOGIN,
            "config.providers=env,file,dir",
            *(
                f"config.providers.{name}.class=org.apache.kafka.common.config.provider.{kind}ConfigProvider"
                for name, kind in providers.items()
            ),
            f"sasl.jaas.config=M required username='${{env:WHO}}' "
            f"password='${{file:{tmp_path}/secrets:word}}${{dir:{tmp_path}:more}}${{x:y}}';",
        )
    )
    assert (given["sasl_plain_username"], given["sasl_plain_password"]) == ("alice", "onetwo${x:y}")


@pytest.mark.slow  # it needs openssl
def test_pem_is_read_with_any_white_space_and_comments_and_so_is_pkcs12(tmp_path: Path, certificate: Path) -> None:
    key, chain = (
        " \\\n".join(certificate.with_name(name).read_text().splitlines()) for name in ("key.pem", "certificate.pem")
    )
    (tmp_path / "bundle.pem").write_text(f"# Főtanúsítvány\n{certificate.read_text()}", "utf-8-sig", newline="\r\n")
    subprocess.run(
        ["openssl", "pkcs12", "-export", "-in", certificate, "-out", tmp_path / "own.p12", "-passout", "pass:hidden"],
        check=True,
    )
    stores = [f"ssl.{store}.location={tmp_path}/own.p12" for store in ("keystore", "truststore")]
    for lines in (
        (f"ssl.truststore.certificates={chain}", f"ssl.keystore.key={key}", f"ssl.keystore.certificate.chain={chain}"),
        ("ssl.truststore.type=PEM", f"ssl.truststore.location={tmp_path}/bundle.pem"),
        (*stores, "ssl.keystore.password=hidden", "ssl.truststore.password=hidden"),
    ):
        assert (
            len(read_command_config(_config(tmp_path, "security.protocol=SSL", *lines))["ssl_context"].get_ca_certs())
            == 1
        )
    with pytest.raises(InputError, match=r"check ssl\.keystore\.password"):
        read_command_config(_config(tmp_path, "security.protocol=SSL", stores[0], "ssl.keystore.password=wrong"))


@pytest.mark.parametrize(
    ("line", "versions"),
    [
        ("ssl.enabled.protocols=TLSv1.3", "33"),
        ("ssl.enabled.protocols=TLSv1.2, TLSv1.1", "22"),
        ("ssl.protocol=TLSv1.2", "22"),
        ("ssl.protocol=TLSv1.3", "23"),
    ],
)
@pytest.mark.slow  # it needs openssl
def test_the_versions_of_tls_are_obeyed(tmp_path: Path, certificate: Path, line: str, versions: str) -> None:
    context = read_command_config(
        _config(tmp_path, "security.protocol=SSL", f"ssl.truststore.location={certificate}", line)
    )["ssl_context"]
    assert context.minimum_version.name[-1] + context.maximum_version.name[-1] == versions


def test_an_empty_algorithm_switches_the_check_of_the_name_off(tmp_path: Path) -> None:
    context = read_command_config(_config(tmp_path, "security.protocol=SSL", "ssl.endpoint.identification.algorithm="))[
        "ssl_context"
    ]
    assert not context.check_hostname


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        (("security.protocol=TLS",), "line 1: security.protocol must be one of"),
        (("security.protocol=SASL_SSL", "sasl.mechanism=OAUTHBEARER"), "line 2: OAUTHBEARER is not supported"),
        (("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN"), "needs sasl.jaas.config"),
        (
            (
                "security.protocol=SASL_PLAINTEXT",
                "sasl.mechanism=PLAIN",
                'sasl.jaas.config=X required password="hidden";',
            ),
            "must have a username and a password",
        ),
        (
            ("security.protocol=SSL", "ssl.truststore.type=PEM", "ssl.truststore.location=/nowhere.pem"),
            "cannot be read",
        ),
        (
            ("security.protocol=SSL", "ssl.keystore.location=client.jks", "ssl.keystore.password=hidden"),
            "client.jks cannot be read",
        ),
        (("security.protocol=SSL", "ssl.truststore.certificates=hidden"), "holds no certificate"),
        (("security.protocol=SSL", "ssl.enabled.protocols=TLSv1.1"), "must list TLSv1.2, TLSv1.3 or both"),
        (("security.protocol=SSL", "ssl.enabled.protocols=TLSv1.3", "ssl.protocol=TLSv1.2"), "ssl.protocol must be"),
        (("security.protocol=SSL", "ssl.cipher.suites=TLS_AES_256_GCM_SHA384"), "has no counterpart"),
        (("security.protocol=SSL", "ssl.truststore.type=PKCS11"), "must be JKS or"),
        (("security.protocol=SSL", "ssl.keystore.certificate.chain=hidden"), "needs ssl.keystore.key"),
        (("security.protocol=SSL", "security.providers=x.Fips"), "has no counterpart"),
        ((*_LOGIN, "sasl.jaas.config=X required username=a password='hidden;"), "not closed"),
        ((*_LOGIN, "sasl.jaas.config=X username=a password=hidden;"), "must have the form"),
        ((*_LOGIN, "sasl.jaas.config=X required username=a password=hidden; Y required;"), "one login module"),
        ((*_LOGIN, "sasl.jaas.config=X required username=a password=hidden tokenauth=true;"), "delegation token"),
        ((*_LOGIN, "config.providers=vault", "sasl.jaas.config=${vault:hidden}"), "needs a config provider"),
        (("security.protocol=SSL", "ssl.engine.factory.class=x.Y"), "has no counterpart"),
    ],
)
def test_what_cannot_be_translated_is_refused_in_one_line_without_its_secrets(
    tmp_path: Path, lines: tuple[str, ...], message: str
) -> None:
    with pytest.raises(InputError, match=message) as refused:
        read_command_config(_config(tmp_path, *lines))
    assert len(refused.value.lines()) == 1
    assert "hidden" not in str(refused.value)

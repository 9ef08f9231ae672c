"""The secrets in the user's commands reach no stored file and no output."""

import gzip
import shlex
import sys
from pathlib import Path

import pytest
from suite.command_line import in_process

from fencepost.harness.runtime.command_secrets import secrets_in_command, without_command_secrets
from fencepost.harness.tools.applications.deployment.building import describe
from fencepost.harness.tools.applications.deployment.config_file import read_config


@pytest.mark.parametrize(
    "line",
    [
        "app --db-password sesame",
        "app --sasl.password='sesame' -v",
        "java -Dspring.datasource.password=sesame -jar app.jar",
        "MYSQL_PWD=sesame app; true",
        "docker run -e DB_PASS=sesame -p 8080:80 app",
        "sh -c 'app --access-key \"sesame\"&& true'",
        "psql postgresql://me:sesame@localhost/shop",
        "psql 'host=localhost password=sesame dbname=shop'",
        "psql -c \"CREATE USER me PASSWORD 'sesame'\"",
        "app --dsn 'me:sesame@tcp(localhost)/shop'",
        "app 'Server=localhost;Pwd=sesame;Database=shop'",
        "curl 'http://localhost/?api_key=sesame&n=1'",
        "curl -u me:sesame localhost",
        "curl -H 'Authorization: Basic sesame' localhost",
        """curl -d '{"database.password": "sesame"}' localhost""",
        "mysql -psesame shop && mkdir -p results",
        "redis-cli -a sesame ping",
        "redis-server --requirepass sesame",
        'app --token "$WORD"',
        "app --token ${OTHER:-sesame}",
    ],
)
def test_a_secret_is_found(line: str) -> None:
    assert secrets_in_command(line, {"WORD": "sesame"}) == ["sesame"]
    assert "sesame" not in " ".join(without_command_secrets(["exec", "--setup", line]))


def test_other_arguments_are_no_secrets() -> None:
    line = "app --password-file a.txt --max-tokens 1000 --no-password shop --key json:id -u 1000:1000 http://auth:8080"
    assert secrets_in_command(line, {}) == []


def test_each_command_of_a_file_is_searched(tmp_path: Path) -> None:
    tables = {
        'pipeline = ["in:", ":out"]': ["setup", "verify", "input-ids", "output-ids"],
        "[service.a]": ["command", "ready", "after-ready", "kill", "pause", "resume", "environment.OPTIONS"],
        "[feed.in]": ["command"],
        "[dependency.db]": ["command", "ready"],
    }
    lines, secrets = [], []
    for head, keys in tables.items():
        lines.append(head)
        for key in keys:
            secrets.append(f"sesame{len(secrets)}")
            lines.append(f'{key} = "app --password {secrets[-1]}"')
    (path := tmp_path / "fencepost.toml").write_text("\n".join(lines))
    file = read_config(path)
    assert set(secrets) <= set(describe(file.arguments(), file).secrets)


LOGGING = """
import asyncio, sys

async def fail():
    raise ValueError(sys.argv[2])

async def main():
    print("started with", sys.argv[2])
    asyncio.create_task(fail())
    await asyncio.sleep(0.01)
    await fail()

asyncio.run(main())
"""


@pytest.mark.parametrize("how", ["--virtual-time", pytest.param("--runs=1", marks=pytest.mark.soak)])
def test_a_program_that_logs_its_password(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], tmp_path: Path, how: str
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("app.py").write_text(LOGGING)
    words = shlex.split(f"exec {how} --junit junit.xml -- {shlex.quote(sys.executable)} app.py --db-pass sesame")
    _, out, err = in_process(monkeypatch, capfd)(*words)
    files = [path for path in tmp_path.rglob("*") if path.is_file()]
    stored = b"".join(gzip.decompress(one.read_bytes()) if one.suffix == ".gz" else one.read_bytes() for one in files)
    assert b"ValueError: ***" in stored
    assert b"sesame" not in stored + (out + err).encode()

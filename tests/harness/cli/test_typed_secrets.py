"""The command that tests a fix is printed and stored. It has stars for secrets, and keeps what only sounds like one."""

import shlex
import sys

import pytest

from fencepost.harness.cli.commands.application.command import exec_command
from fencepost.harness.cli.commands.common.retest import narrowed_command


def retest_of(typed: str, monkeypatch: pytest.MonkeyPatch) -> str:
    monkeypatch.setattr(sys, "argv", ["fencepost", "exec", *shlex.split(typed)])
    with exec_command.make_context("exec", sys.argv[2:]):
        return narrowed_command()


@pytest.mark.parametrize(
    "typed",
    [
        "-- app planted-in-variable",
        "--setup 'prepare -k planted-in-variable' app",
        "app eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.planted",
        "--oauth app --oauth planted",
        "--topic orders app --password planted",
    ],
)
def test_a_secret_is_masked(typed: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SHOP_TOKEN", "planted-in-variable")
    assert "planted" not in retest_of(typed, monkeypatch)


@pytest.mark.parametrize(
    "typed",
    [
        "--oauth python app.py",
        "--oauth --token-lifetime 5s --duration 5s -- app",
        "--token-lifetime=5s",
        "--topic tokens:3 --pipeline password-resets:mails app",
    ],
)
def test_an_option_that_sounds_secret_stays(typed: str, monkeypatch: pytest.MonkeyPatch) -> None:
    assert retest_of(typed, monkeypatch) == f"fencepost exec {typed}"

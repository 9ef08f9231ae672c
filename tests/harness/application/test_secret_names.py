"""Commands, logs, variables, patches and settings agree on the names of secrets."""

import pytest

from fencepost.harness.advice.fixes.patch.secrets import may_hold_secret
from fencepost.harness.application.client.driver import secrets_in
from fencepost.harness.application.processes.command_secrets import without_command_secrets
from fencepost.harness.application.processes.output_tail import secrets_of, without_secrets
from fencepost.model.configuration.known import is_public

SECRET = ("ssl.key.password", "passphrase", "pwd", "signing_key", "cookie", "DB_PASS", "basic.auth.user.info", "apiKey")
HARMLESS = ("compression.type", "broker.rack", "client.id")
HIDES = {
    "command": lambda name: "sesame" not in " ".join(without_command_secrets(["app", f"{name}=sesame"])),
    "log": lambda name: "sesame" not in without_secrets(f"error: cannot connect with {name}=sesame"),
    "variable": lambda name: "sesame" in secrets_of(name, "sesame"),
    "client": lambda name: "sesame" in secrets_in({name: "sesame"}),
    "patch": lambda name: may_hold_secret(f"{name}: sesame"),
    "setting": lambda name: not is_public(name),
}


@pytest.mark.parametrize("place", HIDES)
def test_only_secrets_are_hidden(place):
    assert tuple(filter(HIDES[place], SECRET + HARMLESS)) == SECRET

"""A message names an option as its reader gives it, and leaves the user's own text alone."""

import json
import pickle
import socket
from pathlib import Path

import pytest

from fencepost.histories.text import flags
from fencepost.histories.text.flags import Interface, spelled_for
from fencepost.testing import LiveCluster

TYPED = "use --until-caught-up or --allow duplicates:a--key"


@pytest.mark.parametrize(
    ("interface", "words"),
    [
        (Interface.COMMAND_LINE, TYPED),
        (Interface.TEST, 'use wait_until_caught_up() or allow=["duplicates:a--key"]'),
        (Interface.COROUTINE, 'use until_caught_up=True or allow=["duplicates:a--key"]'),
    ],
)
def test_a_sentence_keeps_its_spellings_until_it_is_formatted(interface: Interface, words: str) -> None:
    early = "use " + flags.UNTIL_CAUGHT_UP + " or " + flags.allow("duplicates", "a--key")
    passed_on = pickle.loads(pickle.dumps(str(ValueError(early))))
    with spelled_for(interface):
        assert (f"{passed_on}", json.dumps(passed_on)) == (words, json.dumps(TYPED))
    assert f"{passed_on}" == TYPED


def test_the_verdict_of_a_test_names_arguments(tmp_path: Path) -> None:
    with LiveCluster(brokers=1, store=tmp_path) as cluster:
        host, port = cluster.bootstrap_servers.split(":")
        with socket.create_connection((host, int(port))) as connection:
            connection.sendall(b"\x16\x03\x01\x02\x00")
            connection.recv(1)
    with pytest.raises(AssertionError, match="tls=True") as failure:
        cluster.assert_valid()
    assert "--tls" not in str(failure.value)

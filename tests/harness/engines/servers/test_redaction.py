"""Secrets of the user's files stay out of stored runs and messages."""

import pickle
from pathlib import Path
from unittest.mock import Mock

from fencepost.harness.engines.servers.execution import logs_of
from fencepost.harness.engines.servers.redaction import RedactedError
from fencepost.harness.tools.real_time.kafka.managed.target import KafkaTarget
from fencepost.histories.errors import InputError
from fencepost.model.configuration.shape import Shape

_OWN = {
    "delegation.token.secret.key": "marked-1",
    "rsm.config.storage.aws.secret.access.key": "marked-2",
    "confluent.metrics.reporter.sasl.jaas.config": 'M required username="alice" password="marked-3";',
    "plugin.url": "https://marked-4@host",
    "plugin.enable": "true",
    "min.insync.replicas": "1",
}


def test_neither_header_nor_logs_hold_the_secrets_of_a_servers_file(tmp_path: Path) -> None:
    target = KafkaTarget("kraft", Shape(), f"{tmp_path}/*", _OWN, {}, {}, 0, {})
    log = tmp_path / "1.log"
    log.write_text(f"true {_OWN}\nthe password marked-3 is wrong\n")
    cluster = Mock(controllers=(101,), hosts={1: Mock(log_text=log.read_text)}, secrets=target.secrets, stacks={})
    header = target.header(cluster)
    kept = logs_of(cluster)["1.log"]
    assert "marked" not in f"{header}{kept}"
    assert (header["properties"]["min.insync.replicas"], kept[:4]) == ("1", "true")
    error = RedactedError(InputError("Invalid value marked-1"), target.secrets)
    for one in (error, pickle.loads(pickle.dumps(error))):
        assert (str(one), one.lines(), one.exit_code) == ("Invalid value [hidden]", ["Invalid value [hidden]"], 254)

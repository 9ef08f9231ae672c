"""Reads the file that Kafka's own tools take with --command-config."""

from pathlib import Path
from typing import Any

from fencepost.harness.engines.servers.connection.security import security_arguments
from fencepost.harness.options.cluster_files.reading.forms import Form, recognize
from fencepost.model.configuration.properties_file import read_properties_file


def read_command_config(path: Path) -> dict[str, Any]:
    """Return the file's security settings as arguments for any kafka-python client. Raises InputError, in one line."""
    file = recognize(path)
    # Brokers have the same security settings, so a file with only these may look like a broker's.
    # Java also accepts an empty file.
    if file.form not in (Form.CLIENT, Form.SHARED, Form.SERVER) and read_properties_file(path):
        raise file.refusal(Form.CLIENT.value)
    return security_arguments(file.properties)

"""The file of a producer or a consumer: Java's properties, librdkafka's, or a Spring application's configuration.

`--producer-properties` and `--consumer-properties` take the properties of Java's client, of librdkafka or of Spring
Boot. Java's get the current client's defaults.
"""

import re
from collections.abc import Sequence
from pathlib import Path

from fencepost.harness.options.cluster_files.libraries import librdkafka
from fencepost.harness.options.cluster_files.libraries.spring import read_spring
from fencepost.harness.options.cluster_files.reading.forms import Form, recognize
from fencepost.model.configuration.checked import GivenProperties
from fencepost.model.configuration.client import read_client_file
from fencepost.model.configuration.known import known_names
from fencepost.model.configuration.properties_file import Property, PropertyError

JAVA, LIBRDKAFKA = "java", "librdkafka"
_OTHER_SCOPE = {"producer": "consumer", "consumer": "producer"}
#: A file with one of these is meant for that client. Files for both often have others, such as session.timeout.ms.
_TYPICAL = {
    "producer": {"acks", "enable.idempotence", "transactional.id", "key.serializer", "value.serializer"},
    "consumer": {"group.id", "auto.offset.reset", "enable.auto.commit", "key.deserializer", "value.deserializer"},
}


def read_client(
    path: Path, scope: str, release: str, library: str | None = None, profiles: Sequence[str] = ()
) -> GivenProperties:
    """The settings of a client under Java's names; `remarks` has what was assumed.

    scope: "producer" or "consumer".
    release: of Java's client.
    library: JAVA or LIBRDKAFKA, or None to detect it by the names in the file.
    profiles: Spring's active profiles.
    Raises PropertyError for a file of another form, and for what the client would not start with.
    """
    file = recognize(path)
    notes: list[str] = []
    unused: list[str] = []
    if file.form is Form.SPRING:
        if library == LIBRDKAFKA:
            raise PropertyError(f"{path}: Spring uses Java's client; leave --client-library {library} out")
        properties, unused = read_spring(path, scope, profiles, notes)
    elif file.form in (Form.CLIENT, Form.SHARED):  # SHARED: it has only settings that brokers have too
        properties = file.properties
        _check_scope(properties, scope, path)
        if (library or _library(properties, scope, path, notes)) == LIBRDKAFKA:
            properties, unused = librdkafka.as_javas(properties, scope)
    else:
        raise file.refusal(f"the properties of a {scope} (Java or librdkafka), or Spring's configuration")
    given = read_client_file(properties, scope, release)
    given.not_modelled += [name for name in dict.fromkeys(unused) if name not in given.not_modelled]
    given.remarks += notes
    return given


def _check_scope(properties: Sequence[Property], scope: str, path: Path) -> None:
    """Refuse a file whose settings would all be ignored, or whose `acks` would."""
    names, other = {item.name for item in properties}, _OTHER_SCOPE[scope]
    javas = {librdkafka.RENAMED.get(name, name) for name in names}
    only_of_this_client = known_names(scope) - known_names(other)
    if javas & _TYPICAL[other] and not javas & only_of_this_client:
        raise PropertyError(f"{path}: this seems to be the properties of a {other}; give it with --{other}-properties")
    if scope == "producer" and "acks" not in javas:
        for item in properties:
            if re.search(r"(^|[._-])acks$", item.name, re.IGNORECASE) and item.name not in librdkafka.OWN_NAMES:
                raise PropertyError(f"{item.origin}: {item.name}: a producer ignores this name; write acks")


def _library(properties: Sequence[Property], scope: str, path: Path, notes: list[str]) -> str:
    """Return librdkafka if the file has a name that only librdkafka knows and none that it refuses, otherwise Java."""
    values = {item.name: item.value.lower() for item in properties}
    own = [
        name
        for name in values
        if name in librdkafka.OWN_NAMES
        or (name == "auto.offset.reset" and values[name] in ("smallest", "largest", "beginning", "end", "error"))
    ]
    javas = [name for name in values if name in librdkafka.JAVA_NAMES]
    renamed = [name for name in own if name.removeprefix("topic.") in (*librdkafka.RENAMED, "acks")]
    # The two libraries would use different values for a setting that matters, so do not guess.
    if javas and renamed:
        raise PropertyError(
            f"{path}: {renamed[0]} is librdkafka's and {javas[0]} is Java's; say which client reads "
            f"the file: --client-library {JAVA} or {LIBRDKAFKA}"
        )
    if own and not javas:
        notes.append(
            f"{path}: read with librdkafka's names and defaults, because of {own[0]}; "
            f"--client-library {JAVA} says otherwise"
        )
        return LIBRDKAFKA
    if (
        scope == "producer"
        and not javas
        and "enable.idempotence" not in values
        and (values.get("acks", "all") in ("all", "-1"))
    ):
        notes.append(
            f"{path}: Java's client is assumed, which is idempotent by default; librdkafka is not "
            f"(--client-library {LIBRDKAFKA})"
        )
    return JAVA

"""Fencepost's own use of a run's schema registry, which is the built-in one or a real one that the user names.

It needs the registry for two things: to fetch the schema that a record's framing names, so that it can find the
record's id; and to get the id of a schema with which it encodes the application's input. The built-in registry is asked
directly, a real one over HTTP. Nothing is ever written to a real one.
"""

import json
from collections.abc import Mapping, Sequence
from http import HTTPStatus
from typing import Any

from fencepost.harness.tools.applications.deployment.addresses import Address, Listener, url_text
from fencepost.harness.tools.applications.deployment.file_values import inside
from fencepost.harness.tools.applications.deployment.http_requests import (
    HttpRequest,
    NoResponseError,
    response_to,
    whole_body,
)
from fencepost.harness.tools.applications.deployment.topic_schemas import MOST_NESTED, TopicSchema
from fencepost.harness.tools.applications.processes.command import SCHEMA_REGISTRY
from fencepost.harness.tools.applications.registry.api import RegistryApi
from fencepost.harness.tools.applications.registry.server import CONTENT_TYPE, RegistryServer
from fencepost.harness.wire.payloads.coding import Encoder, normalized
from fencepost.harness.wire.payloads.schemas import Format, PayloadError, PayloadSchema
from fencepost.histories.errors import InputError

_TIMEOUT_S = 10


class Registry:
    """The schema registry of one run, built in or real. Fencepost can still use it after `close`. Raises InputError.

    address: that of a real one; None for the built-in one, which begins with `schemas`.
    listens: the built-in one serves the user's commands.
    listener: where it does so; by default on a free port of loopback.
    variables: give its URL to those commands.
    """

    def __init__(
        self, address: Address | None, schemas: Sequence[TopicSchema], listens: bool, listener: Listener | None = None
    ) -> None:
        self._address, self._api = address, RegistryApi()
        #: The answers so far. Schemas may share their references, and each is asked for once.
        self._schemas: dict[str, PayloadSchema] = {}
        self._versions: dict[tuple[str, PayloadSchema], Any] = {}
        #: Why the real one cannot be reached. Each further attempt could take the whole timeout.
        self._outage: str | None = None
        if address is None:
            for schema in schemas:
                self.encoder(schema)
        self._server = RegistryServer(self._api, listener or Listener()) if listens and address is None else None
        if address:
            url = address.whole
        elif self._server:
            url = self._server.url
        else:
            url = None
        self.variables = {} if url is None else {SCHEMA_REGISTRY: url}

    def close(self) -> None:
        """Stop the HTTP server of the built-in schema registry."""
        if self._server is not None:
            self._server.close()

    def notes(self) -> list[str]:
        """Return sentences about the schemas that the built-in registry has refused, and the fields that it ignores."""
        return self._api.notes()

    def fetch(self, key: str) -> PayloadSchema:
        """Return the schema with this id or GUID. Raises PayloadError."""
        if self._address is None:
            return normalized(self._api.schema(key).schema)
        try:
            return normalized(self._read(f"/schemas/{'ids' if key.isdecimal() else 'guids'}/{key}", f"schema {key}"))
        except AttributeError, KeyError, TypeError, ValueError:
            raise PayloadError(f"the answer of {self._address} for schema {key} is not that of a registry") from None

    def encoder(self, given: TopicSchema) -> Encoder:
        """Return the serializer for test input with this schema.

        Raises InputError if a real registry lacks the schema.
        """
        if not given.is_framed:
            return Encoder(given.schema, None)
        with inside(f"schema.{given.topic}"):
            try:
                return Encoder(given.schema, int(self._registered(given.subject, given.schema)["id"]))
            except PayloadError as error:
                raise InputError(f"{error}; check --schema-registry, and register the schema there first") from None
            except KeyError, TypeError, ValueError:
                raise InputError(f"{self._address} does not answer as a registry; check --schema-registry") from None

    def _read(self, path: str, what: str, depth: int = 0) -> PayloadSchema:
        if depth > MOST_NESTED:
            raise PayloadError(f"the references of {what} are nested more than {MOST_NESTED} deep")
        data, references = self._ask("GET", path, {}, what), []
        for reference in data.get("references") or ():
            version = f"{_path_of(reference['subject'])}/versions/{int(reference['version'])}"
            if version not in self._schemas:
                self._schemas[version] = self._read(version, what, depth + 1)
            references.append((str(reference["name"]), self._schemas[version]))
        return PayloadSchema(Format(data.get("schemaType") or Format.AVRO), str(data["schema"]), tuple(references))

    def _registered(self, subject: str, schema: PayloadSchema) -> Any:
        """Return the registry's id and version of a schema under a subject.

        A reference has its name as its subject, as with Confluent's serializers.
        """
        if (subject, schema) in self._versions:
            return self._versions[subject, schema]
        references = [
            {"name": name, "subject": name, "version": self._registered(name, referenced)["version"]}
            for name, referenced in schema.references
        ]
        body = {"schemaType": schema.format, "schema": schema.text, "references": references}
        path = _path_of(subject) + ("/versions" if self._address is None else "")
        return self._versions.setdefault((subject, schema), self._ask("POST", path, body, f"the schema of {subject}"))

    def _ask(self, method: str, path: str, body: Mapping[str, Any], what: str) -> Any:
        if (address := self._address) is None:
            return self._api.answer(method, path, body)
        if self._outage is not None:
            raise PayloadError(self._outage)
        base, mark, query = address.after.partition("?")
        content = json.dumps(body).encode() if body else None
        request = HttpRequest(method, base.rstrip("/") + path + mark + query, {"Content-Type": CONTENT_TYPE}, content)
        try:
            with response_to(address, request, _TIMEOUT_S) as response:
                if response.status != HTTPStatus.OK:
                    raise PayloadError(f"the registry at {address} answered status {response.status} for {what}")
                return json.loads(whole_body(response))
        except NoResponseError as error:
            self._outage = f"the registry at {address} cannot be reached ({error})"
            raise PayloadError(self._outage) from None


def _path_of(subject: str) -> str:
    return f"/subjects/{url_text(subject)}"

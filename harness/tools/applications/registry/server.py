"""Serves the built-in schema registry over HTTP."""

import contextlib
import json
from http import HTTPStatus
from typing import Any

from fencepost.harness.tools.applications.deployment.addresses import Listener
from fencepost.harness.tools.applications.deployment.http_server import HttpHandler, HttpServer
from fencepost.harness.tools.applications.registry.api import RegistryApi
from fencepost.harness.tools.applications.registry.subjects import RegistryError

MOST_BODY_BYTES = 4 << 20
CONTENT_TYPE = "application/vnd.schemaregistry.v1+json"


class RegistryServer(HttpServer):
    """Serves the built-in schema registry over HTTP until it is closed. Raises InputError."""

    def __init__(self, api: RegistryApi, listener: Listener) -> None:
        self.api = api
        super().__init__("schema registry", _Handler, listener)


class _Handler(HttpHandler):
    server: RegistryServer

    def do_GET(self) -> None:
        try:
            status, data = 200, self.server.api.answer(self.command, self.path, self._body())
        except RegistryError as error:
            status, data = error.status, {"error_code": error.code, "message": str(error)}
        self.respond(status, CONTENT_TYPE, data if isinstance(data, str) else json.dumps(data))

    do_POST = do_PUT = do_DELETE = do_GET

    def _body(self) -> dict[str, Any]:
        if self.may_be_from_web_page:
            raise RegistryError(HTTPStatus.FORBIDDEN, "the registry serves no web page, and only its advertised host")
        with contextlib.suppress(RecursionError, ValueError):
            if isinstance(body := json.loads(self.content(MOST_BODY_BYTES) or "{}") or {}, dict):
                return body
        limit = f"{MOST_BODY_BYTES >> 20} MiB"
        raise RegistryError(HTTPStatus.BAD_REQUEST, f"the body must be a JSON object of up to {limit}")

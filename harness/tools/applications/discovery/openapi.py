"""Makes an example of each writing request in a document of OpenAPI 3 or Swagger 2. It follows no reference outside."""

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any
from urllib.parse import urlsplit

import yaml

WRITING_METHODS = ("POST", "PUT", "PATCH")
_BY_FORMAT = {
    "uuid": "3f2b8c1e-5d4a-4e6f-9a7b-0c1d2e3f4a5b",
    "email": "ada@example.com",
    "date": "2030-01-01",
    "date-time": "2030-01-01T00:00:00Z",
}
#: References and YAML's aliases can make an example endless.
_MOST_VALUES = 500
_MALFORMED = (AttributeError, LookupError, TypeError, ValueError, RecursionError)


def example_requests(text: str) -> Iterator[tuple[str, str, object]]:
    """Yield the method, path and body of each writing request. Other documents and malformed operations give none."""
    if not re.search(r"""(?:openapi|swagger)["']?\s*:""", text):
        return
    with suppress(yaml.YAMLError, *_MALFORMED):
        document = _parsed(text)
        base = document.get("basePath") or urlsplit((document.get("servers") or [{}])[0].get("url", "")).path
        for path, operations in document["paths"].items():
            for method in WRITING_METHODS:
                with suppress(*_MALFORMED):
                    yield method, base.rstrip("/") + path, _Example(document).of_operation(operations[method.lower()])


def _parsed(text: str) -> Any:
    """Parse JSON or YAML.

    YAML's reader also takes JSON that was written by hand, such as with a comma after the last item.
    """
    try:
        return json.loads(text)
    except ValueError:
        return yaml.safe_load(text)


class _Example:
    """Builds example values from the schemas of one document. Its methods raise one of `_MALFORMED`."""

    def __init__(self, document: Any) -> None:
        self._document = document
        self._values = 0

    def of_operation(self, operation: Any) -> object:
        if "requestBody" in operation:
            content = self._resolved(operation["requestBody"])["content"]["application/json"]
        else:
            [content] = [own for own in map(self._resolved, operation["parameters"]) if own["in"] == "body"]
        if "example" in content:
            return self._copied(content["example"])
        if examples := list(content.get("examples", {}).values()):
            return self._copied(self._resolved(examples[0])["value"])
        return self._of_schema(content["schema"])

    def _count(self) -> None:
        self._values += 1
        if self._values > _MOST_VALUES:
            raise ValueError("the example is too large")

    def _resolved(self, node: Any) -> Any:
        self._count()
        if "$ref" not in node:
            return node
        found = {"#": self._document}
        for name in node["$ref"].split("/"):
            found = found[name]
        return self._resolved(found)

    def _copied(self, value: object) -> object:
        self._count()
        if isinstance(value, dict):
            return {str(name): self._copied(inner) for name, inner in value.items()}
        return list(map(self._copied, value)) if isinstance(value, list | tuple) else value

    def _of_schema(self, node: Any) -> Any:
        schema = self._resolved(node)
        given = [schema.get("example"), *schema.get("examples", ()), schema.get("default"), *schema.get("enum", ())]
        if values := [value for value in given if value is not None]:
            return self._copied(values[0])
        if choices := schema.get("oneOf") or schema.get("anyOf"):
            return self._of_schema(choices[0])
        if parts := list(map(self._of_schema, schema.get("allOf", ()))):
            return {name: value for part in parts for name, value in part.items()} if parts[1:] else parts[0]
        match schema.get("type", "object"):
            case "object":
                properties = schema.get("properties", {}).items()
                return {str(name): self._of_schema(inner) for name, inner in properties if not inner.get("readOnly")}
            case "array":
                return [self._of_schema(schema["items"])]
            case "integer" | "number":
                return max(1, schema.get("minimum", 1))
            case "boolean":
                return True
        return _BY_FORMAT.get(schema.get("format"), "example")

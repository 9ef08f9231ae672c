"""A Terraform module: its resources, with the variables and locals that they refer to.

Give the root module. Up to 200 local modules are followed, 10 deep, with the arguments of their callers. The defaults
of a module that is given without its caller are a guess. For any other module, pipe in `terraform show -json`.

Variables and locals also come from the folder's other `*.tf`, never from your shell. As in Terraform, later values win:
`terraform.tfvars`, `terraform.tfvars.json`, `*.auto.tfvars` and `*.auto.tfvars.json` by name, then the other files of
variables that you give. `override.tf` and `*_override.tf` are applied. A `*.tf.json` that may change the cluster is
refused.
"""

import json
import os
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial, reduce
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.harness.options.cluster_files.amazon.callers import reaches, text_of
from fencepost.harness.options.cluster_files.amazon.shown import is_shown, shown_blocks
from fencepost.harness.options.cluster_files.described.facts import (
    PIPE_TERRAFORM,
)
from fencepost.harness.options.cluster_files.syntax.hcl import (
    Block,
    Evaluator,
    Expression,
    Incomplete,
    NotKnown,
    parse_hcl,
)
from fencepost.model.configuration.properties_file import PropertyError, read_text

JSON_VARIABLES = ".tfvars.json"
_MOST_INSTANCES = 10_000
_MOST_MODULES = 200
_MOST_NESTED = 10
_OF_KAFKA = re.compile("msk|kafka", re.IGNORECASE)


class _File(NamedTuple):
    """A parsed file: its blocks, or the values that it gives to variables."""

    blocks: list[Block]
    values: Mapping[str, Any]


class _Call(NamedTuple):
    """How a module is called. `root` is the folder of the root module."""

    arguments: Mapping[str, Any]
    root: Path
    depth: int


class Module:
    """The Terraform files of one folder, read together.

    files: (path, text) of the given files, with blocks or with values of variables.
    call: None for the root module.
    defaults: the variables that nothing sets.
    given: the blocks of those files.
    blocks: those of the whole folder.
    paths: the files that were read.
    Raises PropertyError for invalid HCL.
    """

    def __init__(self, files: Sequence[tuple[Path, str]], call: _Call | None = None) -> None:
        parsed = {path.resolve(): _parse(path, text) for path, text in files}
        folder = next((path for path, _ in files if parsed[path.resolve()].blocks), files[0][0]).parent
        self.folder = folder
        self._call = call or _Call({}, folder, 0)
        self._called: dict[str, list[Module]] = {}
        self.defaults: list[str] = []
        is_evaluated = any(is_shown(text) for _, text in files)
        if not is_evaluated:
            _refuse_json_syntax(folder)
        # Only the root module takes files of variables.
        others = [] if call or is_evaluated else _loaded(folder)
        every = {
            path.resolve(): parsed.get(path.resolve()) or _parse(path, read_text(path)) for path in others
        } | parsed
        self.paths = set(every)
        overrides = [block for path, file in every.items() if _is_override(path) for block in file.blocks]
        self.given = Block((), str(files[0][0]), {}, _blocks(parsed, overrides))
        self.blocks = Block((), "", {}, _blocks(every, overrides))
        local_blocks = [block for block in (*self.blocks.blocks, *overrides) if block.labels == ("locals",)]
        # The names with which a reference can begin, such as `var` in `var.brokers`. An `Incomplete` is a map that may
        # have more members than the files show. A function in it is called only when its value is needed.
        roots: dict[str, Any] = {
            "var": self._variables({name: value for file in every.values() for name, value in file.values.items()}),
            "local": Incomplete(
                {name: attribute for block in local_blocks for name, attribute in block.attributes.items()}
            ),
            "path": {"module": os.path.relpath(folder, self._call.root), "root": ".", "cwd": "."},
            "module": Incomplete(
                {block.labels[-1]: partial(self._outputs, block) for block in self.blocks.inner("module")}
            ),
        }
        for block in self.blocks.inner("resource"):
            resource_type, resource_name = block.labels[1], block.labels[-1]
            roots.setdefault(resource_type, Incomplete())[resource_name] = partial(self._resource, block)
        self.evaluator = Evaluator(roots, self._call.root)

    def with_called(self) -> list[Module]:
        """Return this module, and each instance of the local ones that concern Kafka. Raises PropertyError."""
        modules = [self]
        for module in modules:
            for block in module.blocks.inner("module"):
                folder = module.folder_of(block)
                if folder is not None and reaches(_OF_KAFKA, folder / "main.tf", text_of(folder)):
                    modules += module._instances_of(block, folder)
            if len(modules) > _MOST_MODULES:
                raise PropertyError(f"{self.folder}: it calls more than {_MOST_MODULES} modules; {PIPE_TERRAFORM}")
        return modules

    def folder_of(self, block: Block) -> Path | None:
        """Return the folder of the module that a block calls; None unless it is on this machine."""
        source = block.attributes["source"].word() if "source" in block.attributes else ""
        folder = Path(os.path.normpath(self.folder / source))
        return folder if source.startswith(".") and os.path.isdir(folder) and any(folder.glob("*.tf")) else None

    def _instances_of(self, block: Block, folder: Path) -> list[Module]:
        if self._call.depth >= _MOST_NESTED:
            raise PropertyError(f"{block.origin}: modules form a cycle, or nest more than {_MOST_NESTED} deep")
        if block.origin not in self._called:
            files = [(path, read_text(path)) for path in sorted(folder.glob("*.tf"))]
            modules = []
            for own in self.created(block)[:_MOST_MODULES]:
                arguments = {name: partial(self.evaluator.exported, value) for name, value in own.attributes.items()}
                modules.append(Module(files, _Call(arguments, self._call.root, self._call.depth + 1)))
            self._called[block.origin] = modules
        return self._called[block.origin]

    def _outputs(self, block: Block) -> Incomplete:
        folder = self.folder_of(block)
        if folder is None or block.attributes.keys() & {"count", "for_each"}:
            # The outputs of a network module usually have as many subnets as its inputs of the same name.
            return Incomplete({name: value for name, value in block.attributes.items() if "subnets" in name})
        [module] = self._instances_of(block, folder)
        outputs = {output.labels[-1]: output.attributes.get("value") for output in module.blocks.inner("output")}
        return Incomplete({name: partial(module.evaluator.exported, value) for name, value in outputs.items()})

    def created(self, block: Block) -> list[Block]:
        """Return the instances of a block. If their number is not known, the block stands for all of them."""
        try:
            return list(self.instances(block))
        except NotKnown, TypeError, ValueError:
            return [block]

    def _variables(self, given: Mapping[str, Any]) -> Incomplete:
        variables = Incomplete({**given, **self._call.arguments})
        for block in self.blocks.inner("variable"):
            name, attributes = block.labels[-1], block.attributes
            if "default" in attributes and name not in variables:
                variables[name] = attributes["default"]
                self.defaults.append(name)
            elif "default" in attributes and "nullable" in attributes and attributes["nullable"].word() == "false":
                variables[name] = partial(self._unless_null, variables[name], attributes["default"])
            if name in variables and "type" in attributes and "optional(" in attributes["type"].word():
                variables[name] = partial(self._incomplete, variables[name])
        return variables

    def _unless_null(self, given: Any, default: Expression) -> Any:
        value = self.evaluator.value(given)
        return self.evaluator.value(default) if value is None else value

    def _incomplete(self, given: Any) -> Any:
        """Return a variable's value with its maps marked `Incomplete`, because its type may add default attributes."""
        value = self.evaluator.value(given)
        if isinstance(value, dict):
            return Incomplete({key: partial(self._incomplete, item) for key, item in value.items()})
        return [partial(self._incomplete, item) for item in value] if isinstance(value, list) else value

    def _resource(self, block: Block) -> Any:
        instances = [Incomplete(own.attributes) for own in self.instances(block)]
        return instances if block.attributes.keys() & {"count", "for_each"} else instances[0]

    def instances(self, block: Block) -> Iterator[Block]:
        """Yield the block once for each of its `count` or `for_each`. Raises NotKnown."""
        value = self.evaluator.value
        names: list[dict[str, Any]] = [{}]
        if "count" in block.attributes:
            number = min(int(value(block.attributes["count"])), _MOST_INSTANCES)
            names = [{"count": {"index": index}} for index in range(number)]
        elif "for_each" in block.attributes:
            names = [
                {"each": {"key": key if isinstance(key, str) else item, "value": item}}
                for key, item in self.evaluator.pairs(block.attributes["for_each"])
            ]
        for own in names:
            yield _with_names(block, own)

    def get[T](self, block: Block, name: str, convert: Callable[[Any], T]) -> T | None:
        """The converted value of an attribute, or None without one. Raises PropertyError if it is not known."""
        expression = block.attributes.get(name)
        try:
            value = self.evaluator.value(expression)
            return None if value is None else convert(value)
        except NotKnown as error:
            raise not_known(expression or block, name, error) from None


def _loaded(folder: Path) -> list[Path]:
    """The files that Terraform reads by itself, in its order."""
    automatic = sorted((*folder.glob("*.auto.tfvars"), *folder.glob(f"*.auto{JSON_VARIABLES}")))
    paths = (*sorted(folder.glob("*.tf")), folder / "terraform.tfvars", folder / "terraform.tfvars.json", *automatic)
    return [path for path in paths if path.is_file()]


def is_left_out(path: Path) -> bool:
    """Whether a file holds variables in JSON that Terraform reads only if it is named."""
    return path.name.endswith(JSON_VARIABLES) and path not in _loaded(path.parent)


def _parse(path: Path, text: str) -> _File:
    if is_shown(text):
        return _File(shown_blocks(text, str(path)), {})
    if not path.name.endswith(JSON_VARIABLES):
        file = parse_hcl(text, str(path))
        return _File(file.blocks, file.attributes)
    try:
        values = json.loads(text)
    except (ValueError, RecursionError) as error:
        line = f" line {error.lineno}" if isinstance(error, json.JSONDecodeError) else ""
        raise PropertyError(f"{path}{line}: not valid JSON; check it with `terraform plan`") from None
    if not isinstance(values, dict):
        raise PropertyError(f'{path}: must be one JSON object of variables, such as {{"brokers": 3}}')
    return _File([], values)


def _refuse_json_syntax(folder: Path) -> None:
    for path in sorted(folder.glob("*.tf.json")):
        if _is_override(path.with_suffix("")) or re.search("aws_msk_|kafka_topic", read_text(path)):
            raise PropertyError(f"{path}: it may change the cluster, but blocks in JSON are not read; {PIPE_TERRAFORM}")


def _is_override(path: Path) -> bool:
    return f"_{path.name}".endswith("_override.tf")


def _blocks(files: Mapping[Path, _File], overrides: Sequence[Block]) -> list[Block]:
    ordinary = (block for path, file in files.items() if not _is_override(path) for block in file.blocks)
    return [reduce(_overridden, overrides, block) for block in ordinary]


def _overridden(block: Block, override: Block) -> Block:
    """Return a block with a Terraform override applied.

    An override replaces attributes by name, and all inner blocks of a type.
    """
    if override.labels != block.labels:
        return block
    kept = [inner for inner in block.blocks if not override.inner(*inner.labels)]
    return Block(block.labels, block.origin, block.attributes | override.attributes, [*kept, *override.blocks])


def not_known(where: Expression | Block, name: str, error: Exception) -> PropertyError:
    """The error for an attribute whose value the files do not decide."""
    reason = str(error) if isinstance(error, NotKnown) else "a number"
    return PropertyError(
        f"{where.origin}: {name} needs {reason}, which the files do not give; add the .tfvars file "
        f"with another --cluster-file, or {PIPE_TERRAFORM}"
    )


def _with_names(block: Block, names: Mapping[str, Any]) -> Block:
    """Return the block with `count` or `each` defined in all its expressions."""
    return Block(
        block.labels,
        block.origin,
        {name: attribute.given(names) for name, attribute in block.attributes.items()},
        [_with_names(inner, names) for inner in block.blocks],
    )

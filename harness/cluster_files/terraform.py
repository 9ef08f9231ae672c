"""A Terraform module: its resources, with the variables and locals that they refer to.

Variables and locals also come from the folder's other `*.tf`, `terraform.tfvars` and `*.auto.tfvars`, never from your
shell.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

from fencepost.harness.cluster_files.hcl import Block, Evaluator, Expression, NotKnown, parse_hcl
from fencepost.model.configuration.properties_file import PropertyError, read_text

T = TypeVar("T")
_MOST_INSTANCES = 10_000


class Module:
    """files: (path, text) of the given files, with blocks or with values of variables.

    given: the blocks of those files. blocks: those of the whole folder. Raises PropertyError for invalid HCL.
    """

    def __init__(self, files: Sequence[tuple[Path, str]]) -> None:
        parsed = {path.resolve(): parse_hcl(text, str(path)) for path, text in files}
        folder = next((path for path, _ in files if parsed[path.resolve()].blocks), files[0][0]).parent
        beside = [
            parse_hcl(read_text(path), str(path))
            for pattern in ("*.tf", "terraform.tfvars", "*.auto.tfvars")
            for path in sorted(folder.glob(pattern))
            if path.resolve() not in parsed and path.is_file()
        ]
        self.given = Block((), str(files[0][0]), {}, [block for file in parsed.values() for block in file.blocks])
        every = [*beside, *parsed.values()]
        self.blocks = Block((), "", {}, [block for file in every for block in file.blocks])
        variables = {
            block.labels[-1]: block.attributes["default"]
            for block in self.blocks.inner("variable")
            if "default" in block.attributes
        }
        roots: dict[str, Any] = {
            "var": {**variables, **{name: value for file in every for name, value in file.attributes.items()}},
            "local": {name: one for block in self.blocks.inner("locals") for name, one in block.attributes.items()},
            "path": dict.fromkeys(("module", "root", "cwd"), "."),
            # The outputs of a network module usually have as many subnets as its inputs of the same name.
            "module": {
                block.labels[-1]: {name: one for name, one in block.attributes.items() if "subnets" in name}
                for block in self.blocks.inner("module")
            },
        }
        for block in self.blocks.inner("resource"):
            roots.setdefault(block.labels[1], {})[block.labels[-1]] = partial(self._resource, block)
        self.evaluator = Evaluator(roots, folder)

    def _resource(self, block: Block) -> Any:
        instances = [own.attributes for own in self.instances(block)]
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
                {"each": {"key": key if isinstance(key, str) else one, "value": one}}
                for key, one in self.evaluator.pairs(block.attributes["for_each"])
            ]
        for own in names:
            yield _with_names(block, own)

    def get(self, block: Block, name: str, convert: Callable[[Any], T]) -> T | None:
        """The converted value of an attribute, or None without one. Raises PropertyError if it is not known."""
        expression = block.attributes.get(name)
        try:
            value = self.evaluator.value(expression)
            return None if value is None else convert(value)
        except NotKnown as error:
            raise not_known(expression or block, name, error) from None


def not_known(where: Expression | Block, name: str, error: Exception) -> PropertyError:
    """The error for an attribute whose value the files do not decide."""
    reason = str(error) if isinstance(error, NotKnown) else "a number"
    return PropertyError(
        f"{where.origin}: {name} needs {reason}, which the files do not give; add the .tfvars file "
        "with another --cluster-file, or write the value here"
    )


def _with_names(block: Block, names: Mapping[str, Any]) -> Block:
    return Block(
        block.labels,
        block.origin,
        {name: one.given(names) for name, one in block.attributes.items()},
        [_with_names(inner, names) for inner in block.blocks],
    )

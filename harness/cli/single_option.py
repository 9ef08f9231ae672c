"""The class of every option. click would keep only the last of an option's values, and drop the others."""

import copy
from collections.abc import Mapping
from typing import Any

import click

from fencepost.histories.errors import InputError

#: The root context has this key while it parses a stored command, in which the last value still wins.
STORED_COMMAND = "fencepost.stored_command"
_OF_SETTINGS = "name=value"


class SingleOption(click.Option):
    """An option that refuses a second, different value, and whose help hides all long flags but the first.

    A repeatable one refuses only a second value of the same setting.
    """

    def get_help_record(self, ctx: click.Context) -> tuple[str, str] | None:
        shown = copy.copy(self)
        shown.opts = [self.opts[0], *(flag for flag in self.opts[1:] if not flag.startswith("--"))]
        return click.Option.get_help_record(shown, ctx)

    def add_to_parser(self, parser: Any, ctx: click.Context) -> None:
        is_multiple, self.multiple = self.multiple, True  # so that the parser collects every value
        try:
            super().add_to_parser(parser, ctx)
        finally:
            self.multiple = is_multiple

    def handle_parse_result(
        self, ctx: click.Context, opts: Mapping[str, Any], args: list[str]
    ) -> tuple[Any, list[str]]:
        if isinstance(values := opts.get(str(self.name)), list):
            if len(values) > 1 and not ctx.resilient_parsing and not ctx.meta.get(STORED_COMMAND):
                self._refuse_others(ctx, values)
            opts = opts if self.multiple else {**opts, str(self.name): values[-1]}
        return super().handle_parse_result(ctx, opts, args)

    def _refuse_others(self, context: click.Context, values: list[Any]) -> None:
        """Raise InputError if the values contradict each other. They are not shown, because they may be secret."""
        flag = self.opts[0]
        if not self.multiple:
            first, *others = (self.type.convert(value, self, context) for value in values)
            if any(other != first for other in others):
                how = f"with {self.secondary_opts[0]}" if self.secondary_opts else "twice, with different values"
                raise InputError(f"{flag}: it is given {how}; give one of them")
        elif self.type.name.lower() == _OF_SETTINGS:
            settings: dict[str, str] = {}
            for name, _, value in (text.partition("=") for text in values):
                if settings.setdefault(name.strip(), value.strip()) != value.strip():
                    raise InputError(f"{flag} {name:.80}: it is given twice, with different values; give one of them")

"""`fencepost serve`: show the pages of a store in a browser."""

from pathlib import Path
from typing import TYPE_CHECKING

import click

from fencepost.harness.cli.options import (
    Option,
)
from fencepost.harness.cli.values import PATH, IntRange, Text
from fencepost.harness.options.given import (
    DEFAULT_STORE,
    Options,
    reads,
)
from fencepost.harness.runtime.text.plain import say
from fencepost.histories.errors import EXIT_VALID, InputError

if TYPE_CHECKING:
    pass


class ServeOptions(Options):
    store: Path
    host: str
    port: int


@click.command(short_help="Browse stored runs, with their verdicts and reports.")
@click.argument("store", metavar="[STORE]", type=PATH, default=DEFAULT_STORE)
@Option(
    "--host",
    Text("HOST"),
    "The address to listen on. Anyone who can reach it can read the stored runs.",
    default="127.0.0.1",
)
@Option("--port", IntRange(0, 8484), "The port; 0 picks a free one.", default=8484)
@reads(ServeOptions)
def serve(options: ServeOptions) -> int:
    """Show the runs of a store in the browser: the verdict, rules, faults and report of each.

    \b
    fencepost serve
    fencepost serve /mnt/nightly/store --port 9000

    The server writes nothing and reads nothing outside the store. Ctrl-C stops it.
    """
    if not options.store.is_dir():
        raise InputError(f"{options.store}: there is no such store; create one with `fencepost run`, or name another")
    from fencepost.harness.results.report.store_server import StoreServer

    try:
        server = StoreServer(options.store, options.host, options.port)
    except (OSError, OverflowError) as error:
        reason = getattr(error, "strerror", None) or error
        raise InputError(
            f"--host {options.host} --port {options.port}: cannot listen there: {reason}; --port 0 takes any free port"
        ) from None
    with server:
        shown = f"[{options.host}]" if ":" in options.host else options.host
        say(f"{options.store} is at http://{shown}:{server.server_address[1]}/ (Ctrl-C stops it)")
        try:
            server.serve_forever()
        except KeyboardInterrupt:
            say()
    return EXIT_VALID

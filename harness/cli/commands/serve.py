"""`fencepost serve`: browse a store."""

from pathlib import Path

import click

from fencepost.harness.cli.options import path_type
from fencepost.harness.cli.run_argument import DEFAULT_STORE
from fencepost.harness.cli.values import IntRange
from fencepost.harness.text.plain import say
from fencepost.histories.errors import EXIT_VALID, InputError


@click.command(short_help="Show a store in the browser: runs, verdicts, reports.")
@click.argument("store", metavar="[STORE]", type=path_type(), default=DEFAULT_STORE)
@click.option(
    "--host",
    default="127.0.0.1",
    show_default=True,
    help="The address to listen on. With a non-loopback address, other hosts can read the store.",
)
@click.option("--port", type=IntRange(0, 8484), default=8484, show_default=True, help="The port; 0 picks a free one.")
def serve(store: Path, host: str, port: int) -> int:
    """Show the runs of a store in the browser: the verdict, rules, faults and report of each.

    \b
    fencepost serve
    fencepost serve /mnt/nightly/store --port 9000

    The server writes nothing and reads nothing outside the store. Ctrl-C stops it.
    """
    if not store.is_dir():
        raise InputError(f"{store}: there is no such store; create one with `fencepost run`, or name another")
    from fencepost.harness.report.store_server import StoreServer

    try:
        server = StoreServer(store, host, port)
    except (OSError, OverflowError) as error:
        reason = getattr(error, "strerror", None) or error
        raise InputError(
            f"--host {host} --port {port}: cannot listen there: {reason}; --port 0 takes any free port"
        ) from None
    with server:
        shown = f"[{host}]" if ":" in host else host
        say(f"{store} is at http://{shown}:{server.server_address[1]}/ (Ctrl-C stops it)")
        try:
            server.serve_forever()
        except KeyboardInterrupt:
            say()
    return EXIT_VALID

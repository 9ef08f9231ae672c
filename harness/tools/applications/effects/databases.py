"""Tells apart the tables and keys that have one name in several databases.

Whoever reads a database gives each place a *location*, which is its name with the server and the database. The place
gets `DATABASE/` only if its name alone is ambiguous. It keeps the name that it had in the runs without faults.
"""

from collections.abc import Iterable, Mapping

from fencepost.harness.tools.applications.effects.places import Demands, Kind, kind_of, name_of

_SEPARATOR = "\0"


def location_of(place: str, server: str, database: str) -> str:
    """Return the full name of a table or key, with its server and database. SQLite has no server."""
    return _SEPARATOR.join((place, server, database))


def names_of(locations: Iterable[str], known: Mapping[str, str], demands: Demands) -> dict[str, str]:
    """Return the name that results show for each full name of a table or key. The `known` names stay."""
    homes: dict[str, list[tuple[str, str]]] = {}
    for location in sorted({*locations, *known}):
        if location.count(_SEPARATOR) > 1:
            place, server, database = location.rsplit(_SEPARATOR, 2)
            homes.setdefault(place, []).append((server, database))
    return {
        location_of(place, *home): _name(place, home, own, demands) for place, own in homes.items() for home in own
    } | dict(known)


def _name(place: str, home: tuple[str, str], homes: list[tuple[str, str]], demands: Demands) -> str:
    kind, (server, database) = kind_of(place), home
    servers = [other for other, _ in homes]
    prefixes = ["/".join(filter(None, home))]
    # Only its number shows where the prefix of a key ends, because a key may have slashes.
    if server and servers.count(server) == 1 and kind is Kind.TABLE:
        prefixes.insert(0, server)
    if database and len(set(servers)) == 1:
        prefixes.insert(0, database)
    for prefix in prefixes:
        if any(name.startswith(kind.place(f"{prefix}/")) for name, _ in demands.given):  # the user has chosen it
            return kind.place(f"{prefix}/{name_of(place)}")
    return kind.place(f"{prefixes[0]}/{name_of(place)}") if homes[1:] else place

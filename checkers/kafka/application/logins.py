"""What an application's OAuth logins say about its progress."""

from collections.abc import Collection, Iterable

from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.guarantees.damage import Blame, Party
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import AppLogin, LoginError


def expiry_us(login: AppLogin) -> int:
    """Return when the login's token expires. One that was never valid has expired at once."""
    return login.time_us + (login.left_us or 0)


def first_expiry_us(logins: Iterable[AppLogin]) -> int | None:
    """Return when the first of the accepted tokens expires, or None without any."""
    return min((expiry_us(login) for login in logins if login.error is None), default=None)


def open_refusals(reader: ApplicationReader, instances: Collection[int]) -> list[AppLogin]:
    """Return the refused logins after which the same instance has not logged in at that broker again."""
    refusals: dict[tuple[int, int | None], list[AppLogin]] = {}
    for login in reader.logins:
        if login.error is None:
            refusals.pop((login.instance, login.node), None)
        elif login.instance in instances:
            refusals.setdefault((login.instance, login.node), []).append(login)
    return sorted((login for logins in refusals.values() for login in logins), key=lambda login: login.index)


def blame_of(refusal: AppLogin) -> Blame:
    """Return who is at fault for a refused OAuth login, and what to change."""
    if refusal.error == LoginError.EXPIRED:
        why = (
            f"at {seconds(refusal.time_us)} it logged in with a token that had expired at {seconds(expiry_us(refusal))}"
        )
        return Party.APPLICATION.blamed(why, "Get a new token before the old one expires, or exit")
    why = f"its login was refused at {seconds(refusal.time_us)}, and it has not succeeded since"
    return Party.APPLICATION_OR_LIBRARY.blamed(why, "Log in again with a new token, or exit")

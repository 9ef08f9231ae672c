"""Everything random in the process follows its seed: `random`, `os.urandom` with `uuid` and `secrets`, and more.

This runs inside an application's process in virtual time, so that a run repeats exactly. `redirect` changes a built-in
function in place, `original` returns a copy that stays real, and `set_attribute` also works on built-in types.
"""

import os
import random
import sys
import uuid
from typing import Any

from .patching import original, redirect, set_attribute

#: No real process has such an id, so a signal for it that escapes `os.kill` hits nothing.
_PIDS = range(5_000_000, 10_000_000)

_bytes, _hashes = random.Random(0), random.Random(0)


def seed(text: str) -> None:
    """Seed all random generators of this process."""
    _bytes.seed(f"{text} bytes")
    _hashes.seed(f"{text} hashes")
    random.seed(f"{text} random")


def install() -> None:
    """Replace the system's source of randomness."""
    redirect(os.urandom, _bytes.randbytes)
    if hasattr(os, "getrandom"):
        redirect(os.getrandom, lambda size, flags=0: _bytes.randbytes(size))
    real_seed = random.Random.seed

    def seed_generator(generator: random.Random, a: Any = None, version: int = 2) -> None:
        real_seed(generator, _bytes.getrandbits(128) if a is None else a, version)

    set_attribute(random.Random, "seed", seed_generator)
    # `random.seed` is a method of the module's hidden generator, and was bound before the change.
    random.seed = vars(random)["_inst"].seed
    # Without this native helper, `uuid1` uses Python's clock and randomness.
    set_attribute(uuid, "_generate_time_safe", None)


def hash_by_seed(*kinds: type) -> None:
    """Give the objects of these types a hash from the seed. By default it is their address, which orders their sets."""

    def seeded_hash(instance: Any) -> int:
        value: int | None = getattr(instance, "_fencepost_hash", None)
        if value is None:
            value = instance._fencepost_hash = _hashes.getrandbits(60)
        return value

    for kind in kinds:
        set_attribute(kind, "__hash__", seeded_hash)


def seed_process_id() -> None:
    """Take the process id from the seed, because applications put it into the names of their clients."""
    pid, real_pid, real_kill = _bytes.choice(_PIDS), os.getpid(), original(os.kill)
    # psutil looks the process up in /proc.
    redirect(os.getpid, lambda: real_pid if "psutil" in sys._getframe(1).f_globals.get("__name__", "") else pid)
    redirect(os.kill, lambda target_pid, number: real_kill(real_pid if target_pid == pid else target_pid, number))

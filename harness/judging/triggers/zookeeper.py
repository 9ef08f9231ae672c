"""Finds the triggers of the flaws of ZooKeeper's servers."""

from collections.abc import Iterator
from pathlib import PurePosixPath

from fencepost.checkers.suite.damage import QUORUM
from fencepost.harness.judging.triggers.history import (
    History,
    Sign,
    finds,
    time_of,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.vocabulary.nodes import bytes_from


@finds("ZOOKEEPER-2332")
def _empty_logs(history: History) -> Iterator[Sign]:
    for loss in history.all(ev.DiskLost):
        if PurePosixPath(loss.key).stem == "log" and loss.lost == bytes_from(0):
            loaded = history.following(loss, ev.ZkState)
            yield Sign(loss, "ZOOKEEPER-2332", QUORUM, until_us=time_of(loaded), node=loss.node)

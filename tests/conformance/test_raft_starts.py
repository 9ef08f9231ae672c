"""Two flaws with which a real node of a dynamic quorum exits when it starts. The tests pass if Kafka has them."""

import json
import re
import time
from collections.abc import Callable
from contextlib import suppress

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from real_side.processes import Processes
from real_side.voters import RealVoters
from sequences.settings import jars_or_skip
from steps.voters import FIRST, SECOND, Change

pytestmark = pytest.mark.conformance

VERSION = "4.4.0"
_PATIENCE_S = 120.0


def happens(condition: Callable[[], object]) -> bool:
    end_s = time.monotonic() + _PATIENCE_S
    while not condition():
        if time.monotonic() > end_s:
            return False
        time.sleep(0.02)
    return True


def election(quorum: RealVoters, node: int) -> dict[str, int]:
    """Return the content of a node's file quorum-state."""
    with suppress(FileNotFoundError):
        return json.loads((quorum.log_folder(node) / "quorum-state").read_text())
    return {}


def test_a_removed_controller_that_has_voted_for_itself_cannot_start() -> None:
    """REMOVED-CANDIDATE. The vote is written by hand, because a lost election cannot be timed from outside."""
    jars_or_skip(VERSION)
    with Processes() as processes:
        quorum = RealVoters(VERSION, processes)
        assert happens(lambda: quorum.ask(Change(FIRST, True, SECOND)) == "DUPLICATE_VOTER")
        assert happens(lambda: quorum.ask(Change(FIRST, False, SECOND)) == "VOTER_NOT_FOUND")
        time.sleep(3)  # for it to fetch its removal
        quorum.kill(SECOND)
        folder = quorum.log_folder(SECOND)
        directory = re.search(r"directory\.id=(.+)", (folder.parent / "meta.properties").read_text())[1]
        vote = {"votedId": SECOND, "votedDirectoryId": directory}
        (folder / "quorum-state").write_text(json.dumps(election(quorum, SECOND) | vote))
        for _ in range(2):
            quorum.start(SECOND)
            assert processes.await_end(str(SECOND)) != 0
            assert "must be in the set of voters" in processes.log(str(SECOND)).read_text()
        (folder / "quorum-state").unlink()
        quorum.start_all()
        assert happens(lambda: election(quorum, SECOND).get("leaderId") == FIRST)


def test_a_node_that_lacks_the_address_of_its_stored_leader_exits() -> None:
    """STORED-LEADER-UNKNOWN. Emptying the log stands for a power loss of a broker, which does not sync it."""
    jars_or_skip(VERSION)
    with Processes() as processes:
        quorum = RealVoters(VERSION, processes)
        assert happens(lambda: election(quorum, SECOND).get("leaderId") == FIRST)
        quorum.kill(SECOND)
        for segment in quorum.log_folder(SECOND).glob("*.log"):
            segment.write_bytes(b"")
        quorum.start(SECOND)
        assert processes.await_end(str(SECOND)) != 0
        assert "Expected to be Follower" in processes.log(str(SECOND)).read_text()

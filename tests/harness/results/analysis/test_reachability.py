"""Which links are cut at a moment of a history."""

from fencepost.checkers.state.timeline import Timeline
from fencepost.harness.results.analysis.outages.reachability import Reachability
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder


def test_a_cut_ends_at_its_until_unless_another_fault_cuts_the_link() -> None:
    recorder = Recorder()
    recorder.fault(100, "isolate", 1, {"fault": 0, "nodes": [1], "duration_us": 900, "links": [[1, 2], [1, 3]]})
    recorder.fault(200, "link", 1, {"fault": 1, "nodes": [1], "duration_us": 300, "links": [[1, 3]]})
    recorder.fault(300, "ended-early", None, {"ended": 0})
    reach = Reachability(Timeline.of(Header(), recorder.events))
    reach.move_to(2, 300)
    assert (reach.is_cut(1, 2), reach.is_cut(1, 3), reach.next_end_us) == (False, True, 500)
    assert (reach.fault_at([2], 400), reach.fault_at([3], 400)) == (None, "link")

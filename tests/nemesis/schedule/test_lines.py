"""The grammar of fault lines: what a line means, and what a wrong one is told."""

import re
from functools import partial

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import TRAITS_BY_PLANE
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault, later
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.core.spellings import stored_form
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.lines import GRAMMAR, fault_line, typed_fault
from fencepost.nemesis.schedule.occurrences import occurrences
from fencepost.nemesis.schedule.reading import parse_fault, schedule_from_data


def read(line: str, *own: str) -> Fault:
    return parse_fault(typed_fault(line, "2s", own), "")


@pytest.mark.parametrize(
    ("line", "same"),
    [
        ("partition broker 1 from controllers", "cut-roles broker 1 others=controllers"),
        ("drop from controllers to broker 2", "cut-roles broker 2 others=controllers direction=in"),
        ("drop from broker 2", "one-way broker 2 direction=out"),
        ("partition broker 1 from the rest", "isolate broker 1"),
        ("partition broker 1 from zookeeper", "cut-roles broker 1 others=zookeepers"),
        ("partition zookeeper from broker 1", "partition broker 1 from zookeeper"),
        ("partition zookeeper from the controller", "partition the controller from zookeeper"),
        ("partition zookeeper from the rest", "isolate zookeeper"),
        ("one-way partition from broker 1 to broker 2", "drop from broker 1 to broker 2"),
        ("partition the cluster for 1s", "halves for 1s"),
        ("drop 30% of packets from 1 to 2", "loss node 1 other=2 direction=out loss_per_mille=300"),
        ("flap the link between brokers 1 and 2 every second", "flap broker 1 from broker 2 period=1s"),
        ("isolate leader orders-0 from its followers", "cut-roles leader orders-0 from all followers of orders-0"),
        ("kill brokers 1, 2 and 3 for 2 seconds", "kill brokers 1-3 for 2s"),
        ("cut power to two controllers", "power-loss 2 controllers"),
        ("restart brokers 1,2 one by one", "rolling-restart brokers 1,2 period=3s"),
        ("restart broker 2 after 5s", "shutdown broker 2 at 5s for 2s"),
        ("skew the clock of broker 1 back by 5s", "clock-skew broker 1 offset=-5s"),
        ("slow controller 101 from brokers by 5ms", "slow controller-101 others=brokers latency=5ms"),
        ("reassign orders-0 to brokers 2,3", "reassign-partition partition=orders-0 replicas=2,3"),
        ("reassign orders-0 to brokers 2,3", "reassign-partition partition=orders-0 replicas=[2,3]"),
        ("unclean election for orders-0", "elect-leader partition=orders-0 election=unclean"),
        ("kill the controller for 3s", "kill active-controller for 3s"),
        ("remove the controller", "remove-controller active-controller"),
        ("partition broker 1 from its controller", "cut-roles broker 1 other=active-controller"),
        ("kill one of the controllers", "kill controller"),
        ("kill the controller 102", "kill controller 102"),
        ("isolate a minority", "isolate a minority of servers"),
        ("pause the coordinator of group billing", "pause group-coordinator billing"),
        ("clock-jump broker 1 back by 1..5s", "clock-jump broker 1 offset=-5s..-1s"),
        ("fail for 1s Produce with X on broker 1", "fail broker 1 request=Produce error=X duration=1s"),
    ],
)
def test_a_line_becomes_the_fields_of_a_kind(line: str, same: str) -> None:
    assert read(line) == read(same)
    assert read(line).up_to or read(line) == read(str(fault_line(read(line).to_data())))


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("kill connections of broker 1", "kill hits no connections"),
        ("kill random brokers", "does not say how many"),
        ("kill random broker 1", "no meaning with the ids"),
        ("isolate the other brokers", "refers to the other end"),
        ("kill broker 1 gently", "'gently' has no meaning after '1'"),
        ("kill brokers one by one", "only `restart`"),
        ("rolling-restart brokers at once", "not at once"),
        ("halves broker 1", "a target has no effect"),
        ("kill broker 1 others=clients", "`others` has no effect"),
        ("expire-session broker 1 for 5s", "a duration has no effect"),
        ("slow broker 1 back by 1s", "only a clock"),
        ("clock-jump broker 1 forward by -1s", "no sign"),
        ("unclean election orders-0 preferred", "either preferred or unclean"),
        ("reassign orders-0 to controller 2", "ids of brokers"),
        ("kill transaction-coordinator txn-0 now", "'now' has no meaning"),
    ],
)
def test_a_word_without_a_meaning_is_refused(line: str, words: str) -> None:
    with pytest.raises(InputError, match=re.escape(words)):
        read(line)


def test_only_a_line_without_a_duration_lasts_until_the_heal() -> None:
    open_ended = parse_fault({"kind": "kill", "at": "2s", "duration": "until-healed", "target": "broker 1"}, "")
    assert read("kill broker 1") == open_ended != read("kill broker 1 for 24h")
    assert fault_line(open_ended.to_data()) == "kill broker 1 at 2s"


def test_a_users_name_is_no_word_of_the_grammar() -> None:
    assert [read(f"kill rack {name}").target["rack"] for name in ("a", "to", "1,2")] == ["a", "to", "1,2"]
    assert typed_fault("split-brain at 3s", own=["split_brain"])["kind"] == "split-brain"
    for name in ("followers", "replica"):
        assert read(f"kill {name}", name).target == {"role": "plugin", "function": name}


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("puase broker 2 for 3s", "pause broker 2 for 3s"),
        ("kill brokr 2", "kill broker 2"),
        ("kill leader", "kill leader orders-0"),
        ("pause broker 2 5s", "pause broker 2 for 5s"),
        ("delay from broker 3 to clients", "delay from broker 3 to clients by 300ms"),
        ("kill broker 2 from 3s to 8s", "kill broker 2 at 3s for 5s"),
        ("kill broker 2 every 4s for 20s", "kill broker 2 every 4s for 2s 5 times"),
        ("pause group-coordinator for 3s", "pause group-coordinator billing for 3s"),
        ("expire zookeeper session of broker 1 at 5s", "expire-session of broker 1 at 5s"),
    ],
)
def test_a_wrong_line_is_shown_its_correction(line: str, hint: str) -> None:
    with pytest.raises(InputError, match=re.escape(f'ry "{hint}"')):
        read(line)


@pytest.mark.parametrize(
    ("line", "kind"),
    [
        ("drop replies from controllers to broker 1", "isolate"),
        ("kill broker 2 from controllers", "kill"),
        ("kill broker 2 for 5s..1s", "kill"),
        ("kill broker 2 and then pause broker 3", "kill"),
        ("kill all brokers except broker 1", "kill"),
        ("shutdown broker 1 forever", "shutdown"),
        ("reboot broker 1 at 5s", "power-loss"),
        ("", "pause"),
    ],
)
def test_a_line_that_says_something_else_is_called_an_example(line: str, kind: str) -> None:
    with pytest.raises(InputError, match=re.escape(f'n example is "{KINDS[kind].example}"')):
        read(line)


_WORDS = (
    "from to by at for every between and but of the all majority times broker brokers controllers leader orders-0 rack "
    "1 2 0 1,2 , 5s 0s -1s 1s..3s .. 20% = other=2 at=1 every=true up_to=1 target=3 kind=kill broker.appended ² forever"
)


@pytest.mark.slow
@settings(max_examples=400, deadline=None)
@given(st.sampled_from([*KINDS, "drop", "x"]), st.lists(st.sampled_from(_WORDS.split()), max_size=6))
def test_any_line_is_read_or_shown_a_correct_one(kind: str, words: list[str]) -> None:
    try:
        read(" ".join([kind, *words]))
    except InputError as error:
        read(re.findall(r'(?:[Tt]ry|example is) "(.*?)"', str(error))[-1])


def test_each_kind_has_its_own_example_and_plane() -> None:
    for kind in KINDS.values():
        assert read(kind.example).kind == kind.name
        assert kind.name in TRAITS_BY_PLANE[kind.plane]


def test_the_grammar_fits_on_a_screen() -> None:
    assert len(GRAMMAR.splitlines()) <= 20
    assert max(map(len, GRAMMAR.splitlines())) < 80


def test_each_seed_draws_from_a_range() -> None:
    fault = later(read("kill broker at 3..4s for 1s..30s"), 1_000_000)
    drawn = [occurrences([fault], partial(Stream, seed), None)[0] for seed in (0, *range(20))]
    assert drawn[0] == drawn[1]
    assert len({one.duration_us for one in drawn}) == 20
    assert all(one.is_plain and 4e6 <= one.begin_us <= 5e6 and 1e6 <= one.duration_us <= 30e6 for one in drawn)


def test_repetitions_are_complete_and_have_an_end() -> None:
    def times_s(line: str, end_us: int | None) -> list[float]:
        return [one.begin_us / 1e6 for one in occurrences([read(line)], partial(Stream, 1), end_us)]

    assert times_s("pause broker for 2s every 5s", 14_000_000) == [2, 7, 12]
    assert times_s("pause broker for 2s every 5s", 13_999_999) == [2, 7]
    assert times_s("pause broker every 5s 3 times", None) == [2, 7, 12]
    with pytest.raises(InputError, match="3 times"):
        times_s("pause broker every 5s", None)
    with pytest.raises(InputError, match="at most 1000"):
        times_s("pause broker every 1ms", 30_000_000)


@pytest.mark.parametrize(
    "line",
    [
        *("kill inactive-controller", "kill non-leader orders-0", "unpause broker 1", "resume broker 1"),
        *("start broker 1", "kill broker 1,for 2s", "kill broker1s", "partition broker 1 broker 2"),
        "delay broker 1 for 1m 30s",
    ],
)
def test_a_line_with_another_meaning_is_only_called_an_example(line: str) -> None:
    with pytest.raises(InputError, match="an example is"):
        typed_fault(line)


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("kill broker 1 at 0:10", 'is not a duration; .* try "kill broker 1 at 10s"'),
        ("drop 10% of packets", 'an example is "drop from broker 1 to brokers by 20%'),
        ("kill all brokers but 1", "`but` spares the node of a named fault, .* list the others"),
        ("kill all brokers but broker 1", "`but` spares the node of a named fault"),
        ("kill all brokers but first", "no fault has that name"),
    ],
)
def test_a_refusal_gives_its_true_reason(line: str, said: str) -> None:
    with pytest.raises((InputError, FaultError), match=said):
        schedule_from_data([stored_form(typed_fault(line, "2s"), "")], "the schedule")

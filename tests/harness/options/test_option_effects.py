"""A client's setting that a run does not have as it was given is never passed over in silence."""

import json
from pathlib import Path

import pytest

from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.options.planning import plan_run
from fencepost.histories.errors import InputError


@pytest.mark.parametrize("real_kafka", [False, True])
def test_a_typed_time_that_the_profile_divides_gets_a_note(real_kafka: bool) -> None:
    def notes(setting: str, profile: str = "campaign") -> list[str]:
        options = SimulationOptions(consumer_property=(setting,), profile=profile, real_kafka=real_kafka)
        return [note for note in plan_run(1, options).notes if setting in note]

    (note,) = notes("session.timeout.ms=6000")
    assert "the run has 600," in note
    assert not notes("session.timeout.ms=6000", "kafka-timeouts")
    assert not notes("max.poll.records=20")


@pytest.mark.parametrize("client", ["consumer", "producer"])
def test_a_schedule_with_the_settings_of_a_client_is_refused(client: str, tmp_path: Path) -> None:
    path = tmp_path / "schedule.json"
    path.write_text(json.dumps({"faults": [], f"{client}_properties": {"request.timeout.ms": "6000"}}))
    with pytest.raises(InputError, match=f"take it out, and give --{client}-property"):
        plan_run(1, SimulationOptions(schedule=path))

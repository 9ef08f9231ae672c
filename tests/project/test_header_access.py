"""A misspelt name must not switch a check off. mypy checks the header's own fields; these tests, the names in them."""

import re
from dataclasses import fields
from typing import get_args

from suite.locations import ROOT

from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.header import Header, TimingName
from fencepost.model.configuration.known import modelled_fields, old_consumer_fields, zookeeper_fields

#: `header.properties.get("NAME"`, `self.header.topic_config["NAME"]` and the like.
SETTING = re.compile(r"""header\.(?:\w*properties|topic_config|consumer_config)(?:\.get\(|\[)\s*"([^"]+)\"""")


def sources() -> list[str]:
    return [path.read_text("utf-8") for folder in ("checkers", "harness") for path in (ROOT / folder).rglob("*.py")]


def test_each_timeout_that_code_may_read_is_one_of_the_model() -> None:
    written = {field.name for field in fields(config_of(RunSpec(seed=0)).kafka)}
    assert set(get_args(TimingName)) - written == set()


def test_each_setting_that_code_reads_is_one_of_the_model() -> None:
    read = {name for source in sources() for name in SETTING.findall(source)}
    assert len(read) > 10
    # Only real servers and clients have these.
    read -= {"auto.create.topics.enable", "auto.offset.reset", "linger.ms", "message.max.bytes"}
    assert read - modelled_fields().keys() - old_consumer_fields().keys() - zookeeper_fields().keys() == set()


def test_no_field_of_the_header_is_read_by_its_key() -> None:
    by_key = re.compile(r"""\bheader(?:\.get\(|\[)"(\w+)\"""")
    assert {name for source in sources() for name in by_key.findall(source)} & set(Header.__annotations__) == set()


def test_the_facts_of_an_application_are_stored_and_read_again() -> None:
    facts = ApplicationHeader(
        own_client="own", ended_us=5, environment_gap="busy", verified=0, output_ids=[], fed=["in"]
    )
    header = Header(application=facts.to_data())
    assert ApplicationHeader.of(header) == facts
    assert (header.application["doubt"], "last_event" in header.application) == ("busy", False)
    assert [name for name in header.lacking() if name.startswith("application.")] == []

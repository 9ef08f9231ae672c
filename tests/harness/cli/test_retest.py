"""After a service has failed: its report, what `replay` says, and the command that tests a fix."""

import json
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from suite.browser import tab

pytestmark = pytest.mark.soak
SERVICE = """
import asyncio, os
from aiokafka import AIOKafkaConsumer

async def main():
    async with AIOKafkaConsumer(
        "orders", bootstrap_servers=os.environ["KAFKA_BOOTSTRAP_SERVERS"], group_id="packing",
        auto_offset_reset="earliest", enable_auto_commit=False, session_timeout_ms=6000, heartbeat_interval_ms=500,
    ) as consumer:
        async for order in consumer:
            await consumer.commit()  # too early
            await asyncio.sleep(0.05)
            with open(os.environ["FENCEPOST_RUN_DIR"] + "/packed.txt", "a") as file:
                print(order.key.decode(), file=file)
            await consumer.commit()

asyncio.run(main())
"""
CONFIG = f"""
topic = ["orders:1"]
duration = "2s"
output-ids = "cat $FENCEPOST_RUN_DIR/packed.txt 2>/dev/null; true"
feed.orders.rate = 5
service.packing = {{ command = "{sys.executable} service.py", pipeline = "orders:" }}
"""


def test_replay_does_not_pass_for_a_test_of_the_fix_and_names_the_command_that_is_one(tmp_path: Path) -> None:
    def fencepost(*arguments: str) -> subprocess.CompletedProcess[str]:
        command = [Path(sys.executable).with_name("fencepost"), *arguments]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)

    (tmp_path / "fencepost.toml").write_text(CONFIG)
    (tmp_path / "service.py").write_text(SERVICE)
    failed = fencepost("exec", "--skip-waits", "--schedule=crash-after-commit", "--junit", "junit.xml")
    (retest,) = re.findall(r"retest +\S*fencepost (.*)", failed.stdout)
    assert retest == "exec --schedule crash-after-commit --skip-waits"
    (report,) = tmp_path.glob("store/*/report.html")

    (tmp_path / "service.py").write_text(SERVICE.replace("await consumer.commit()  # too early", ""))
    replayed = fencepost("replay")
    assert replayed.returncode == 0
    assert "still INVALID  NoSkippedInput" in replayed.stdout
    assert "did not run" in replayed.stdout
    assert replayed.stdout.endswith(f"{retest}\n")
    expected = {"verdict": "valid", "run_verdict": "invalid", "rules": ["NoSkippedInput"], "program": "recorded"}
    assert expected.items() <= json.loads(fencepost("replay", "--json").stdout).items()

    with tab(tmp_path / "profile") as browser:
        browser.open(report.as_uri(), 390)
        assert re.match(
            r"Record key\s+\d+\s+Your code\s+service.py:", browser.value("document.querySelector('dl').innerText")
        )
        assert browser.value("document.querySelector('#panels').innerText").startswith("The cluster broke no rule")
        assert browser.overflow() == 0
    assert fencepost(*shlex.split(retest)).returncode == 0

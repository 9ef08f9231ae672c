"""Generates `scenarios.md`."""

from docs.generate.markdown import page, table
from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS


def render() -> str:
    rows = [(f"`{name}`", one.description, one.needs, str(one.instances)) for name, one in SCENARIOS.items()]
    return page(
        "Scenarios",
        "A scenario is a named schedule that waits for a step of [your application]"
        "(../applications/faults.md#run-a-scenario). Give it to `exec --schedule`, or to `inject`.",
        table(("Scenario", "What happens", "The application must", "Instances"), rows),
        "## Faults for an instance",
        "In real time, `kill`, `shutdown` and `pause` signal the process group of your command. That holds for "
        "scenarios, schedule files and random faults. It reaches the children of a shell or of `nohup`, but not a "
        "client behind `setsid` or `docker run`, or a daemon. Those need "
        "[commands of their own](../applications/other-languages.md#containers). The run is UNKNOWN if:",
        "- a connection of the instance stays open after a kill, or after a `shutdown` has ended;\n"
        "- the client whose request triggered a scenario's kill goes on with the same member or producer id;\n"
        "- a process outside the group holds a connection during a pause; with a `pause` command, it must "
        "be stopped or frozen, or at least silent if its process is hidden from you;\n"
        "- the instance ignores SIGTERM, and the run ends before the `shutdown` does;\n"
        "- the instance has no process, or never connects. A random fault then only gets a note, if another one "
        "had an effect;\n"
        "- Fencepost did not start the client that it should kill or stop. A pause holds only its connections, and "
        "gets a note.",
        "The main evidence is the connections to the cluster. So a survivor without one can be missed, as can one "
        "behind a proxy that dies with the group. Only Linux shows who holds a connection; elsewhere, a client that "
        "escapes a pause is noticed only if it sends a request more than a second into it.",
    )

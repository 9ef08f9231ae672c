"""Starts processes of a user's Java program in the runtime, without Kafka."""

from base64 import b64decode
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from fencepost.harness.engines.kafka.jvm.virtual_jvm import JavaProgram, Said, VirtualJvm


@dataclass
class Processes:
    """The processes of one main class. directory: where they run."""

    jvm: VirtualJvm
    class_path: str
    main_class: str
    directory: Path

    @property
    def run_directory(self) -> Path:
        return self.directory / "run"

    def start(
        self, host: int, *arguments: str, properties: Mapping[str, str] = {}, environment: Mapping[str, str] = {}
    ) -> None:
        self.run_directory.mkdir(exist_ok=True)
        places = str(self.directory), str(self.run_directory)
        program = JavaProgram(self.class_path, self.main_class, *places, False, arguments, properties, environment)
        self.jvm.start_program(host, program)

    def run(self, host: int, *arguments: str, **settings: Mapping[str, str]) -> str:
        """Start a process, and return what it prints in a virtual second."""
        self.start(host, *arguments, **settings)
        said = (report.text for report in self.jvm.run_until(self.jvm.now_us + 1_000_000) if isinstance(report, Said))
        return b"".join(b64decode(text.split(" ")[2]) for text in said).decode().strip()

"""The calls of a real application to its dependencies. Nothing of their content is recorded, not even its size."""

from fencepost.histories.vocabulary.declaration import Declared, Section


class DependencyStep(Declared, section=Section.APPLICATIONS, key="dependency"):
    """The base of what the proxy of a dependency sees. cut: a fault has reset the connection instead."""

    key: str
    instance: int
    connection: int
    cut: bool = False


class DependencyConnect(DependencyStep, f="app-dependency-connect"):
    """An instance has connected to a dependency. With cut, a fault has refused it."""


class DependencyCall(DependencyStep, f="app-dependency-call"):
    """An instance has sent the first bytes since the last answer. With cut, they did not reach the dependency.

    protocol: that in which it could be rejected. rejection: the status or error code with which a fault has done so.
    """

    protocol: str | None = None
    rejection: str | None = None


class DependencyAnswer(DependencyStep, f="app-dependency-answer"):
    """A dependency has begun to answer a call. With cut the answer was lost, and with delay_us it was held back."""

    delay_us: int = 0

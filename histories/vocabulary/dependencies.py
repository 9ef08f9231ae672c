"""The calls of a real application to its dependencies. Nothing of their content is recorded, not even its size."""

from fencepost.histories.vocabulary.declaration import Declared, Section


class DependencyStep(Declared, section=Section.APPLICATIONS, key="dependency"):
    """The base class of the events recorded by the proxy that Fencepost puts in front of a dependency.

    If `cut` is true, a fault reset the connection, so the step did not complete.
    """

    key: str
    instance: int
    connection: int
    cut: bool = False


class DependencyConnect(DependencyStep, f="app-dependency-connect"):
    """An instance has connected to a dependency, or has tried to.

    If `cut` is true, a fault refused the connection.
    """


class DependencyCall(DependencyStep, f="app-dependency-call"):
    """An instance has begun a call to a dependency: it has sent the first bytes since the last answer.

    If `cut` is true, the bytes did not reach the dependency. `protocol` names the call's protocol, if Fencepost can
    answer with an error in it. If a fault did so, `rejection` is the status or error code.
    """

    protocol: str | None = None
    rejection: str | None = None


class DependencyAnswer(DependencyStep, f="app-dependency-answer"):
    """A dependency has begun to answer a call.

    If `cut` is true, the answer was lost. `delay_us` is the time for which a fault held it back.
    """

    delay_us: int = 0

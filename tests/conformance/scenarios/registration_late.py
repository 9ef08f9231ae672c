"""A broker is killed while its registration is delayed (LATE-REGISTRATION).

Its next process registers, and is then paused until its session expires. The old registration arrives and is accepted.
After resuming, the running process is refused at every heartbeat, until it is restarted.
"""

from testbeds.kraft import SESSION_S, KRaftTestbed

#: A broker that is still fenced after this many heartbeats will not recover.
_HEARTBEATS = 10


def run(bed: KRaftTestbed) -> None:
    bed.create_topic("late", 1, 2)
    bed.kill(2)
    delay = bed.delay_registration()
    bed.start(2)
    bed.until("its registration is on its way", lambda: delay.has_begun)
    bed.kill(2)
    bed.start(2)
    bed.until("the next process registers", lambda: bed.registrations(2) == 1)
    bed.until("it is in the ISR", lambda: bed.recorded("late-0").isr == (1, 2))

    bed.pause(2)
    bed.timed("it is fenced", lambda: bed.metadata(1).brokers == (1,), SESSION_S)
    delay.end()
    bed.until("the dead process is registered", lambda: bed.registrations(2) == 2)
    bed.resume(2)
    before = delay.heartbeats()
    bed.until(
        "it had the time to come back",
        lambda: delay.heartbeats() > before + _HEARTBEATS or bed.metadata(1).brokers == (1, 2),
    )
    bed.note(f"broker 1 reports brokers {bed.metadata(1).brokers}")

    bed.kill(2)
    bed.start(2)
    bed.await_brokers()
    bed.until("it is back in the ISR", lambda: bed.recorded("late-0").isr == (1, 2))
    bed.note_log()

"""A broker dies just as it has asked to be registered, and what it has sent is slow to arrive. The next process
registers and runs. Then it is paused for so long that its session runs out; meanwhile the dead one's registration
arrives, and is taken. When the living one wakes up, it is refused, heartbeat for heartbeat, though nobody else is
there; only a restart brings it back.
"""

from scenarios.kraft_stage import SESSION_S, KRaftStage

#: Who has not got back in as many heartbeats does not.
_HEARTBEATS = 10


def play(stage: KRaftStage) -> None:
    stage.create_topic("late", 1, 2)
    stage.kill(2)
    delay = stage.delay_registration()
    stage.start(2)
    stage.until("its registration is on its way", lambda: delay.has_begun)
    stage.kill(2)
    stage.start(2)
    stage.until("the next process registers", lambda: stage.registrations(2) == 1)
    stage.until("it is in the ISR", lambda: stage.recorded("late-0").isr == (1, 2))

    stage.pause(2)
    stage.timed("it is fenced", lambda: stage.metadata(1).brokers == (1,), SESSION_S)
    delay.end()
    stage.until("the dead one is registered", lambda: stage.registrations(2) == 2)
    stage.resume(2)
    before = delay.heartbeats()
    stage.until("it had the time to come back", lambda: (
        delay.heartbeats() > before + _HEARTBEATS or stage.metadata(1).brokers == (1, 2)))
    stage.tell(f"broker 1 tells of brokers {stage.metadata(1).brokers}")

    stage.kill(2)
    stage.start(2)
    stage.await_brokers()
    stage.until("it is back in the ISR", lambda: stage.recorded("late-0").isr == (1, 2))
    stage.tell_log()

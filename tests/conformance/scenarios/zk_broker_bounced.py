"""In ZooKeeper mode, a broker is killed and restarted while its old session is still alive.

The new process cannot register, and exits. After the session has expired, the next process registers.
"""

from testbeds.zk import ZkTestbed


def run(bed: ZkTestbed) -> None:
    bed.await_brokers()
    controller = bed.await_controller()
    (other,) = bed.others(controller)
    bed.set_labels({controller: "A", other: "B"})
    bed.create_topic("bounced", other, controller)
    release = bed.keep_session_alive(other)
    bed.kill(other)
    bed.start(other)
    bed.until("its successor ends by itself", lambda: not bed.runs(other))
    release()
    bed.until("A leads alone", lambda: bed.recorded("bounced-0")[::2] == (controller, (controller,)))
    bed.start(other)
    bed.until("B is back in the ISR", lambda: bed.recorded("bounced-0").isr == bed.brokers)
    bed.await_brokers()
    bed.note_log()

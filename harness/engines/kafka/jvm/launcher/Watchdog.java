package fencepost.launcher;

import com.sun.management.OperatingSystemMXBean;
import fencepost.core.Simulation;
import java.lang.management.ManagementFactory;
import java.util.concurrent.locks.LockSupport;
import sun.misc.Signal;

/** A real thread that ends the run if a thread never blocks or the driver sends SIGTERM, and the JVM if its parent has died. */
final class Watchdog extends Thread {
    private static final long INTERVAL_NS = 250_000_000;
    private static final int LONGEST_LOOP_S = Integer.getInteger("fencepost.longestLoopS", 15);
    /** The limit of a step that uses no CPU, because it is blocked in native code. */
    private static final int LONGEST_STEP_S = 300;
    /** A debugger may hold a step for any time, and may make it slow. */
    private static final boolean IS_DEBUGGED = Boolean.getBoolean("fencepost.debugged");
    private static final long SECOND_NS = 1_000_000_000;

    /** Whether the carrier is carrying out a command. */
    static volatile boolean isBusy;
    /** It is counted up for each class of a program. The first step of a server loads thousands, which is no loop. */
    static volatile int loadedClasses;

    private final ProcessHandle parent = ProcessHandle.current().parent().orElseThrow();
    private final OperatingSystemMXBean system = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
    private final Runnable abandonStep;
    private final Runnable exit;
    private volatile boolean isTerminated;

    /**
     * @param abandonStep ends the JVM after an escape, if the carrier does not come back to report that
     * @param exit ends it without a driver
     */
    Watchdog(Runnable abandonStep, Runnable exit) {
        super("watchdog");
        this.abandonStep = abandonStep;
        this.exit = exit;
        setDaemon(true);
        Signal.handle(new Signal("TERM"), _ -> isTerminated = true);
    }

    @Override
    public void run() {
        long step = -1, stepNs = 0, cpuNs = system.getProcessCpuTime();
        for (int classes = 0; !isOrphan(); ) {
            LockSupport.parkNanos(INTERVAL_NS);
            stepNs = isBusy && step == Simulation.steps() ? stepNs + INTERVAL_NS : 0;
            step = Simulation.steps();
            long usedNs = -cpuNs + (cpuNs = system.getProcessCpuTime());
            long loopNs = classes == (classes = loadedClasses) ? Simulation.chargeLoop(usedNs) : 0;
            if (Simulation.escape() != null && stepNs >= 2 * INTERVAL_NS && Simulation.isInStep()) {
                abandonStep.run();
            } else if (isTerminated) {
                Simulation.stopRunaway("a signal has stopped the JVM");
            } else if (!IS_DEBUGGED && loopNs >= LONGEST_LOOP_S * SECOND_NS) {
                Simulation.stopRunaway(Simulation.describeStep() + " has used " + LONGEST_LOOP_S + " s of CPU time without blocking");
            } else if (!IS_DEBUGGED && stepNs >= LONGEST_STEP_S * SECOND_NS) {
                Simulation.stopRunaway(Simulation.describeStep() + " has been blocked in native code for " + LONGEST_STEP_S + " s");
            }
        }
        exit.run();
    }

    /** Any process seems dead while the JVM cannot open another file. */
    private boolean isOrphan() {
        return !parent.isAlive() && ProcessHandle.current().isAlive() && !parent.isAlive();
    }
}

package fencepost.launcher;

import fencepost.core.Simulation;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/** A real thread that ends the JVM if its parent has died, or if one step never ends. */
final class Watchdog extends Thread {
    private static final long INTERVAL_NS = 1_000_000_000;
    /** Generous, because the first step of a server loads thousands of classes, perhaps on a busy machine. */
    private static final int LONGEST_STEP_S = Integer.getInteger("fencepost.longestStepS", 300);

    /** Whether the carrier is carrying out a command. */
    static volatile boolean isBusy;

    private final ProcessHandle parent = ProcessHandle.current().parent().orElseThrow();
    private final Consumer<String> exit;

    Watchdog(Consumer<String> exit) {
        super("watchdog");
        this.exit = exit;
        setDaemon(true);
    }

    @Override
    public void run() {
        long step = -1;
        int stuckS = 0;
        while (parent.isAlive() && stuckS < LONGEST_STEP_S) {
            LockSupport.parkNanos(INTERVAL_NS);
            stuckS = isBusy && step == Simulation.steps() ? stuckS + 1 : 0;
            step = Simulation.steps();
        }
        exit.accept(parent.isAlive() ? Simulation.describeStep() + " has run for " + stuckS + " s without blocking" : null);
    }
}

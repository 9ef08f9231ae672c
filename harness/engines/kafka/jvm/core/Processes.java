package fencepost.core;

import java.net.InetAddress;
import jdk.internal.misc.Signal;

/** The hooks of what concerns a whole JVM. In a simulated thread, they concern only its process. */
public final class Processes {
    private Processes() {}

    public static void exit(Runtime runtime, int code) {
        Simulation.process().exit(code);
    }

    public static void halt(Runtime runtime, int code) {
        Simulation.process().halt(code);
    }

    /** A class initialiser's hook is dropped. It would belong to the first process of the JVM's first run. */
    public static void addShutdownHook(Runtime runtime, Thread hook) {
        if (!Threads.isInitialisingClass()) Simulation.process().shutdownHooks.add(hook);
    }

    public static boolean removeShutdownHook(Runtime runtime, Thread hook) {
        return Simulation.process().shutdownHooks.remove(hook);
    }

    public static Signal.Handler ignoreSignalHandler(Signal signal, Signal.Handler handler) {
        return Signal.Handler.SIG_DFL;
    }

    public static InetAddress localHost() {
        return Simulation.process().host.address();
    }
}

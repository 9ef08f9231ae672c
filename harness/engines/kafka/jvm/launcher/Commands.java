package fencepost.launcher;

import fencepost.core.AccessFault;
import fencepost.core.Disk;
import fencepost.core.FileSystemKind;
import fencepost.core.Host;
import fencepost.core.Simulation;
import fencepost.core.Stacks;
import fencepost.core.Threads;
import fencepost.network.Bridge;
import fencepost.network.Link;
import fencepost.network.Network;
import java.io.IOException;
import java.io.Writer;
import java.lang.reflect.InvocationTargetException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Base64;

/**
 * Carries out the driver's commands. Each is a line of words between tabs, and takes effect at the current virtual time.
 * Only `run` and `list-threads` are answered. Times are in microseconds.
 */
final class Commands {
    private static final int COLLECTED_ABOVE_MB = 400;

    private final ClassPaths classPaths;
    private final Writer answers;
    private final UserPrograms userPrograms = new UserPrograms();
    private Trace trace;

    Commands(ClassPaths classPaths, Writer answers) {
        this.classPaths = classPaths;
        this.answers = answers;
    }

    void execute(String line) throws IOException {
        try {
            execute(line.split("\t", -1));
        } catch (IOException failure) {
            if (!Simulation.hasMachineFailed()) throw failure;
        }
    }

    private void execute(String[] words) throws IOException {
        switch (words[0]) {
            case "begin" -> begin(Long.parseLong(words[1]), FileSystemKind.valueOf(words[2]));
            case "run" -> runUntil(nanoseconds(words[1]));
            case "watch-files" -> Simulation.fileWatcher = new ReportedFiles(words[1]);
            case "tell-tap" -> Network.current().tap.take(words[1]);
            case "report-syncs" -> Simulation.syncListener = words[1].equals("1") ? Commands::reportSync : null;
            case "stop-at-messages" -> Driver.stopsAtMessages = words[1].equals("1");
            case "write" -> Network.current().changeWrite(Integer.parseInt(words[1]), words[2]);
            case "add-class-path" -> classPaths.add(words[1]);
            case "tap" -> tap(words[1], words[2]);
            case "trace" -> beginTrace(Path.of(words[1]));
            case "write-measurements" -> Files.writeString(Path.of(words[1]), Instrument.measurements());
            case "list-threads" -> answers.append(Simulation.escape() == null ? Stacks.lines() : "");
            case "end" -> end();
            case "host" -> changeHost(hostOf(words[1]), words[2], Arrays.copyOfRange(words, 3, words.length));
            case "bridge" -> changeBridge(words[1], Integer.parseInt(words[2]), Arrays.copyOfRange(words, 3, words.length));
            case "link" -> changeLink(Integer.parseInt(words[1]), Integer.parseInt(words[2]), words[3], words[4]);
            default -> throw new IllegalArgumentException(words[0]);
        }
    }

    private void begin(long seed, FileSystemKind fileSystem) {
        StaticState.reset();
        Simulation.begin(seed, fileSystem);
        Network.begin();
        classPaths.reset();
        trace = null;
        Driver.takeMessages();
        Driver.stopsAtMessages = false;
    }

    /**
     * A large heap is mostly garbage. Only what a collection leaves says whether the JVM must be replaced. The classes of a
     * user's processes and their compiled code are outside of the heap, and only a full collection frees them.
     */
    private void end() throws IOException {
        Simulation.end();
        Network.current().end();
        userPrograms.end();
        classPaths.reset();
        StaticState.reset();
        if (userPrograms.hasStartedAny() || usedHeapMb() > COLLECTED_ABOVE_MB) System.gc();
    }

    private static long usedHeapMb() {
        return Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory() >> 20;
    }

    private void beginTrace(Path file) {
        trace = new Trace(file, Simulation.fileWatcher);
        Simulation.fileWatcher = trace;
        Network.current().sendListener = trace::sent;
    }

    private static void reportSync(Host host, String text) {
        Driver.addMessage("sync", host, text);
        Simulation.stopEarly();
    }

    private void runUntil(long untilNs) throws IOException {
        Simulation.runUntil(untilNs);
        if (trace != null) trace.write();
        answer();
    }

    /**
     * Answers with the programs' messages, and then with the time, the digest and the heap in MB. After an escape, its
     * reason and all threads come between them.
     */
    synchronized void answer() throws IOException {
        answers.append(Driver.takeMessages());
        if (Simulation.escape() != null) {
            String kind = Simulation.hasMachineFailed() ? "machine-failed" : "escaped";
            answers.append(Stacks.lines()).append(kind).append('\t').append(Simulation.escape().replaceAll("\\s+", " ")).append('\n');
        }
        String digest = Long.toHexString(Network.current().digest());
        answers.append(String.join("\t", "reached", String.valueOf(Simulation.nowNs() / 1_000), digest, String.valueOf(usedHeapMb()))).append('\n');
        answers.flush();
    }

    private void tap(String className, String argument) {
        try {
            Network.current().tap = classPaths.tap(className, argument);
        } catch (ReflectiveOperationException missing) {
            Simulation.escape("the tap " + className + " cannot be started: " + missing);
        }
    }

    private void changeHost(Host host, String change, String[] arguments) throws IOException {
        switch (change) {
            case "start" -> start(host, arguments[0], Arrays.copyOfRange(arguments, 1, arguments.length));
            case "start-program" -> userPrograms.start(host, arguments);
            case "class-path" -> classPaths.choose(host, arguments[0]);
            case "kill" -> host.kill();
            case "terminate" -> host.terminate();
            case "pause" -> host.pause();
            case "resume" -> host.resume();
            case "tell" -> Driver.deliver(host, arguments[0]);
            case "move-clock" -> host.clockOffsetNs += nanoseconds(arguments[0]);
            case "slow-disk" -> host.disk.extraSyncNs += nanoseconds(arguments[0]);
            case "write-back" -> host.disk.writeBack();
            case "power-off" -> host.powerOff();
            case "change-address" -> host.changeAddress();
            case "move" -> host.move();
            case "lose-unsynced" -> host.disk.loseUnsynced();
            case "fail-disk" -> host.disk.failure = Disk.Failure.valueOf(arguments[0]);
            case "repair-disk" -> host.disk.failure = null;
            case "begin-access-fault" -> beginAccessFault(host, Integer.parseInt(arguments[0]), arguments);
            case "end-access-fault" -> host.disk.accessFaults.remove(Integer.parseInt(arguments[0]));
            case "forget-files" -> host.disk.forgetFiles(arguments[0]);
            case "fail-folder" -> host.disk.failFolder(arguments[0]);
            case "repair-folder" -> host.disk.failedFolders.remove(arguments[0]);
            case "stall-disk" -> host.disk.stalls += Integer.parseInt(arguments[0]);
            default -> throw new IllegalArgumentException(change);
        }
    }

    private static void beginAccessFault(Host host, int number, String[] arguments) {
        host.disk.accessFaults.put(number, new AccessFault(host, number, AccessFault.Access.valueOf(arguments[1]), arguments[2],
            Long.parseLong(arguments[3]), Long.parseLong(arguments[4]), nanoseconds(arguments[5])));
    }

    private void start(Host host, String mainClass, String[] arguments) {
        Driver.openMailbox(host);
        ClassLoader loader = classPaths.start(host);
        host.start(() -> callMain(loader, mainClass, arguments), code -> Driver.addMessage("exited", host, code));
    }

    private void callMain(ClassLoader loader, String mainClass, String[] arguments) {
        // The JDK sees the first of these threads, and the program the second.
        Thread.currentThread().setContextClassLoader(loader);
        Threads.currentThread().setContextClassLoader(loader);
        try {
            loader.loadClass(mainClass).getMethod("main", String[].class).invoke(null, (Object) arguments);
        } catch (InvocationTargetException failure) {
            Commands.<RuntimeException>rethrow(failure.getCause());
        } catch (ReflectiveOperationException missing) {
            Simulation.escape("the program " + mainClass + " cannot be started: " + missing);
        }
    }

    @SuppressWarnings("unchecked") // so that the log has the program's own exception, even a checked one
    static <T extends Throwable> void rethrow(Throwable failure) throws T {
        throw (T) failure;
    }

    private static void changeBridge(String change, int number, String[] arguments) {
        Bridge bridge = Network.current().bridge;
        switch (change) {
            case "open" -> bridge.open(number, hostOf(arguments[0]), hostOf(arguments[1]), Integer.parseInt(arguments[2]));
            case "accept" -> bridge.accept(number);
            case "data" -> bridge.send(number, Base64.getDecoder().decode(arguments[0]));
            case "close" -> bridge.close(number);
            default -> throw new IllegalArgumentException(change);
        }
    }

    private static Host hostOf(String id) {
        return Simulation.host(Integer.parseInt(id));
    }

    private static void changeLink(int from, int to, String change, String value) {
        Link link = Network.current().link(from, to);
        switch (change) {
            case "cut" -> link.isCut = value.equals("1");
            case "hold" -> link.setHeld(value.equals("1"));
            case "latency" -> link.extraLatencyNs = nanoseconds(value);
            case "loss" -> link.lossPerMille = Integer.parseInt(value);
            case "reset" -> Network.current().reset(from, to);
            default -> throw new IllegalArgumentException(change);
        }
    }

    private static long nanoseconds(String microseconds) {
        return Long.parseLong(microseconds) * 1_000;
    }
}

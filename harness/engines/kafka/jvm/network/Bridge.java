package fencepost.network;

import fencepost.core.Host;
import fencepost.core.Simulation;
import fencepost.launcher.Driver;
import java.net.InetSocketAddress;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;

/**
 * The connections of which the driver has one end: those of a user's programs, and its own to the servers. So it sees and
 * decides all that a program sends. Each has a number, which is negative for the driver's own.
 *
 * <p>A report is "connect NUMBER PORT CALLER HOST", "data NUMBER BASE64" or "close NUMBER". It returns the control to the
 * driver.
 */
public final class Bridge {
    /** The end of such a connection that is inside the JVM. */
    interface End {
        /** Takes bytes from the driver. */
        void take(byte[] bytes);

        /** Takes note that the driver has closed or refused the connection. */
        void takeClose();
    }

    private final Map<Integer, End> ends = new HashMap<>();
    private int numbers;

    Bridge() {}

    /** Connects the driver to a server, from a host that has no other process. */
    public void open(int number, Host from, Host to, int port) {
        if (!from.isRunning()) from.start(() -> { while (true) LockSupport.park(); }, _ -> { });
        DriverEndpoint end = new DriverEndpoint(from.process(), number);
        ends.put(number, end);
        end.connect(new InetSocketAddress(to.address(), port));
    }

    public void accept(int number) {
        if (ends.get(number) instanceof ProgramEndpoint end) end.accept();
    }

    public void send(int number, byte[] bytes) {
        if (ends.get(number) instanceof End end) end.take(bytes);
    }

    public void close(int number) {
        if (ends.remove(number) instanceof End end) end.takeClose();
    }

    void clear() {
        ends.clear();
    }

    /** Returns the number of a program's new connection. */
    int add(Host host, ProgramEndpoint end, InetSocketAddress to, String caller) {
        ends.put(++numbers, end);
        report(host, "connect " + numbers + " " + to.getPort() + " " + caller + " " + to.getHostString().replaceAll("\\s", "?"));
        return numbers;
    }

    void reportData(Host host, int number, byte[] bytes) {
        if (ends.containsKey(number)) report(host, "data " + number + " " + Base64.getEncoder().encodeToString(bytes));
    }

    void reportClose(Host host, int number) {
        if (ends.remove(number) != null) report(host, "close " + number);
    }

    private static void report(Host host, String text) {
        Driver.tell(host, text);
        Simulation.stopEarly();
    }
}

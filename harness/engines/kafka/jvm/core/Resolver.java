package fencepost.core;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.HashMap;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The hooks of host names, and one process's cache of them. DNS itself answers at once, and is never out of date. */
public final class Resolver {
    /** A host's id follows. */
    static final String PREFIX = "node-";
    /** A name with a place, such as node-101.place-2, exists only while the host is there. */
    private static final Pattern NAME = Pattern.compile(PREFIX + "(0|[1-9]\\d{0,4})(?:\\.place-(\\d{1,9}))?");
    /** The default of networkaddress.cache.ttl. */
    private static final long CACHED_NS = 30_000_000_000L;

    private record Answer(InetAddress address, long expiryNs) {}

    private final Map<String, Answer> cache = new HashMap<>();

    Resolver() {}

    public static InetAddress[] addressesOf(String name, boolean usesCache) throws UnknownHostException {
        Map<String, Answer> cache = Simulation.process().resolver.cache;
        Answer answer = cache.get(name);
        if (answer == null || !usesCache || answer.expiryNs <= Simulation.nowNs()) {
            cache.put(name, answer = new Answer(lookUp(name), Simulation.nowNs() + CACHED_NS));
        }
        return new InetAddress[] {answer.address};
    }

    private static InetAddress lookUp(String name) throws UnknownHostException {
        if (name.equalsIgnoreCase("localhost")) return InetAddress.getLoopbackAddress();
        // The driver decides by the name where a program's connection leads, so all names exist.
        if (Programs.isCurrent()) return InetAddress.getByAddress(name, new byte[] {(byte) 192, 0, 2, (byte) name.hashCode()});
        Matcher parts = NAME.matcher(name);
        Host host = parts.matches() ? Simulation.host(Integer.parseInt(parts.group(1))) : null;
        if (host == null || (parts.group(2) != null && Integer.parseInt(parts.group(2)) != host.place)) {
            throw new UnknownHostException(name + ": Name or service not known");
        }
        return host.address();
    }

    /** An address without a name stands for itself. */
    public static String nameOf(InetAddress address) {
        if (address.isLoopbackAddress()) return "localhost";
        int id = Host.idOf(address);
        return id >= 0 && Simulation.host(id).address().equals(address) ? PREFIX + id : address.getHostAddress();
    }
}

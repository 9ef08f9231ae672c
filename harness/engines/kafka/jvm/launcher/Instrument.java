package fencepost.launcher;

import java.util.function.BiFunction;
import java.util.function.Supplier;

/**
 * Lets an agent measure the programs' classes as they were compiled, and not a tap's copies of them.
 *
 * <p>The agent puts two objects into the system properties: a function that gets the name and the bytes of a class and
 * returns other bytes, and a supplier of what it has measured since the last time.
 */
@SuppressWarnings("unchecked")
final class Instrument {
    private static final Object REWRITER = System.getProperties().get("fencepost.instrument.rewriter");
    private static final Object MEASUREMENTS = System.getProperties().get("fencepost.instrument.measurements");

    private Instrument() {}

    static byte[] rewritten(String className, byte[] bytes) {
        return REWRITER == null ? bytes : ((BiFunction<String, byte[], byte[]>) REWRITER).apply(className.replace('.', '/'), bytes);
    }

    static String measurements() {
        return ((Supplier<String>) MEASUREMENTS).get();
    }
}

package fencepost.bridge;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.*;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.*;

/**
 * Fencepost's bridge to Kafka's classes. It answers each line of JSON with one line, and ends with its input.
 *
 * <p>A line has an object's number and class, the input for it, and the objects to drop. A line with `collect` asks
 * which code has run. A line with `reply` continues the object that has called {@link #askBack}.
 */
public final class Bridge {
    public static final ObjectMapper JSON = new ObjectMapper();

    private static final BufferedReader IN = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    private static final PrintStream OUT = System.out;
    private static final Map<Integer, Bridged> OBJECTS = new HashMap<>();

    public static void main(String[] arguments) throws Exception {
        System.setOut(System.err);
        pinSetOrder();
        SeededRandom.install();
        serveUntilReply();
    }

    /** Each JVM iterates over Set.of and Map.of in its own random order, and Raft sends its requests in that order. */
    private static void pinSetOrder() throws Exception {
        Class<?> type = Class.forName("jdk.internal.misc.Unsafe"), sets = Class.forName("java.util.ImmutableCollections");
        Object unsafe = Reflection.read(Reflection.field(type, "theUnsafe"), null);
        var offsetOf = Reflection.method(type, "staticFieldOffset");
        type.getMethod("putLong", Object.class, long.class, long.class).invoke(unsafe, sets, offsetOf.invoke(unsafe, sets.getDeclaredField("SALT32L")), 1L);
        type.getMethod("putBoolean", Object.class, long.class, boolean.class).invoke(unsafe, sets, offsetOf.invoke(unsafe, sets.getDeclaredField("REVERSE")), false);
    }

    /** Gives a preliminary answer, and returns the simulation's reply. Other objects are served meanwhile. */
    public static JsonNode askBack(Object answer) {
        try {
            write(answer);
            return serveUntilReply();
        } catch (Exception e) { // Kafka's code must not take this for a failure of its own.
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        }
    }

    /** Describes an exception, with Kafka's frames from the innermost. Those of the given classes end the list. */
    public static Map<String, Object> described(Throwable e, String ownClasses) {
        var frames = Arrays.stream(e.getStackTrace()).takeWhile(frame -> !frame.getClassName().startsWith(ownClasses))
            .filter(frame -> frame.getModuleName() == null)
            .map(frame -> Arrays.asList(frame.getFileName(), frame.getMethodName(), frame.getLineNumber())).toList();
        return new TreeMap<>(Map.of("fault", e.toString(), "frames", frames));
    }

    private static JsonNode serveUntilReply() throws Exception {
        for (String text; (text = IN.readLine()) != null; ) {
            JsonNode line = JSON.readTree(text);
            Object answer;
            try {
                for (JsonNode number : line.path("dropped")) drop(number.asInt());
                if (line.has("reply")) return line.get("reply");
                answer = line.has("collect") ? collect() : objectOf(line).serve(line.get("input"));
            } catch (LinkageError e) {
                answer = Map.of("misfit", e.toString().lines().findFirst().orElseThrow());
            }
            write(answer);
        }
        System.exit(0);
        return null;
    }

    private static void write(Object answer) throws IOException {
        byte[] text = JSON.writeValueAsBytes(answer);
        byte[] line = Arrays.copyOf(text, text.length + 1);
        line[text.length] = '\n';
        OUT.write(line);
        OUT.flush();
    }

    private static Bridged objectOf(JsonNode line) throws Exception {
        int number = line.get("object").asInt();
        if (!OBJECTS.containsKey(number)) {
            OBJECTS.put(number, (Bridged) Class.forName(line.get("class").asText()).getConstructor().newInstance());
        }
        return OBJECTS.get(number);
    }

    private static void drop(int number) throws Exception {
        if (OBJECTS.containsKey(number)) OBJECTS.remove(number).close();
    }

    /** Only a JVM that measures has the agent on its class path. */
    private static Object collect() throws Exception {
        try {
            return Class.forName("fencepost.coverage.Agent").getMethod("collect").invoke(null);
        } catch (InvocationTargetException e) {
            throw new LinkageError(e.getCause().getMessage());
        }
    }
}

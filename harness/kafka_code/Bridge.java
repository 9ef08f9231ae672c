package org.apache.kafka.controller; // The classes that decide are visible only in their package.

import com.fasterxml.jackson.annotation.JsonAutoDetect.Visibility;
import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import com.fasterxml.jackson.annotation.JsonValue;
import com.fasterxml.jackson.annotation.PropertyAccessor;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.*;
import java.lang.reflect.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.metadata.RegisterBrokerRecord;

/**
 * Fencepost's bridge to Kafka's controller classes. It answers each line of JSON with one line, and ends with its input.
 *
 * <p>A line has a controller's number, the commands that it must follow first, a question, and the controllers to drop.
 * Commands and questions are [name, simulated microseconds, arguments]. A line with `collect` asks which code has run.
 */
public final class Bridge {
    abstract static class UuidAsText {
        @JsonCreator static Uuid fromString(String text) { return null; }
        @JsonValue @Override public abstract String toString();
    }

    @JsonIgnoreProperties({"features", "endPoints"})
    abstract static class WithoutCollections { }

    static final ObjectMapper JSON = new ObjectMapper()
        .addMixIn(Uuid.class, UuidAsText.class)
        .addMixIn(RegisterBrokerRecord.class, WithoutCollections.class)
        .setVisibility(PropertyAccessor.ALL, Visibility.NONE)
        .setVisibility(PropertyAccessor.FIELD, Visibility.ANY);

    /** Calls a method with as many of the arguments as this release takes. Later releases have added some. */
    @SuppressWarnings("unchecked")
    static <T> T call(Object target, String name, Object... arguments) throws Exception {
        for (Method method : target.getClass().getDeclaredMethods()) {
            int count = method.getParameterCount();
            if (!method.getName().equals(name) || count == 0 || count > arguments.length) continue;
            if (!method.getParameterTypes()[0].isInstance(arguments[0])) continue;
            try {
                return (T) method.invoke(target, Arrays.copyOf(arguments, count));
            } catch (InvocationTargetException e) {
                if (e.getCause() instanceof Exception cause) throw cause;
                throw (Error) e.getCause();
            } catch (IllegalArgumentException e) {
                break; // The bridge does not fit, which is no fault of Kafka's.
            }
        }
        throw new NoSuchMethodError(target.getClass().getSimpleName() + "." + name);
    }

    public static void main(String[] arguments) throws Exception {
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var out = new PrintWriter(System.out, true, StandardCharsets.UTF_8);
        System.setOut(System.err);
        Map<Integer, BridgedController> controllers = new HashMap<>();
        for (String line; (line = in.readLine()) != null; ) {
            JsonNode input = JSON.readTree(line);
            Object answer;
            try {
                answer = input.has("collect") ? collect() : serve(controllers, input);
            } catch (LinkageError e) {
                answer = Map.of("misfit", e.toString().lines().findFirst().orElseThrow());
            }
            out.println(JSON.writeValueAsString(answer));
        }
    }

    private static Object serve(Map<Integer, BridgedController> controllers, JsonNode input) throws Exception {
        input.get("dropped").forEach(number -> controllers.remove(number.asInt()));
        int number = input.get("controller").asInt();
        for (JsonNode command : input.get("commands")) {
            String name = command.get(0).asText();
            if (name.equals("new")) controllers.put(number, new BridgedController(command.get(2)));
            else controllers.get(number).follow(name, command.get(1).asLong(), command.get(2));
        }
        JsonNode question = input.get("question");
        return controllers.get(number).answer(question.get(0).asText(), question.get(1).asLong(), question.get(2));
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

package org.apache.kafka.controller; // The classes that decide are visible only in their package.

import com.fasterxml.jackson.annotation.JsonAutoDetect.Visibility;
import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import com.fasterxml.jackson.annotation.JsonValue;
import com.fasterxml.jackson.annotation.PropertyAccessor;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import fencepost.bridge.Bridged;
import java.lang.reflect.*;
import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.metadata.RegisterBrokerRecord;

/**
 * One controller process. An input has the commands that it must follow first, and a question.
 * Commands and questions are [name, simulated microseconds, arguments].
 */
public final class BridgedProcess implements Bridged {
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

    private BridgedController controller;

    @Override public Object serve(JsonNode input) throws Exception {
        for (JsonNode command : input.get("commands")) {
            String name = command.get(0).asText();
            if (name.equals("new")) controller = new BridgedController(command.get(2));
            else controller.follow(name, command.get(1).asLong(), command.get(2));
        }
        JsonNode question = input.get("question");
        return JSON.valueToTree(controller.answer(question.get(0).asText(), question.get(1).asLong(), question.get(2)));
    }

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
            } catch (IllegalArgumentException _) {
                break; // The bridge does not fit, which is no fault of Kafka's.
            }
        }
        throw new NoSuchMethodError(target.getClass().getSimpleName() + "." + name);
    }
}

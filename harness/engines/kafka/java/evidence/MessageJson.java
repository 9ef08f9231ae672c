package fencepost.kafka;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.Message;

/** Writes the chosen fields of Kafka's messages as JSON. It reflects on them, so it fits every release and build. */
final class MessageJson {
    private final Set<String> chosen;
    private final Map<Class<?>, List<Field>> fields = new HashMap<>();

    /** `chosen` has the names of Java's fields. One of them is written wherever a message has it. */
    MessageJson(Set<String> chosen) {
        this.chosen = chosen;
    }

    void write(StringBuilder json, Object value) {
        switch (value) {
            case null -> json.append("null");
            case Message message -> writeFields(json, message);
            case Collection<?> items -> {
                json.append('[');
                items.forEach(item -> write(separated(json), item));
                json.append(']');
            }
            case Uuid id -> write(json, new UUID(id.getMostSignificantBits(), id.getLeastSignificantBits()).toString());
            case String text -> writeText(json, text);
            case byte[] bytes -> writeText(json, Base64.getEncoder().encodeToString(bytes));
            default -> json.append(value);
        }
    }

    private void writeFields(StringBuilder json, Message message) {
        json.append('{');
        for (Field field : fields.computeIfAbsent(message.getClass(), this::chosenOf)) {
            try {
                Object value = field.getName().endsWith("rrorCode") ? errorName(field.getShort(message)) : field.get(message);
                write(separated(json).append('"').append(field.getName()).append("\":"), value);
            } catch (IllegalAccessException impossible) {
                throw new AssertionError(impossible);
            }
        }
        json.append('}');
    }

    private static String errorName(short code) {
        return code == 0 ? null : Errors.forCode(code).name();
    }

    private List<Field> chosenOf(Class<?> type) {
        return Arrays.stream(type.getDeclaredFields())
            .filter(field -> chosen.contains(field.getName()) && !Modifier.isStatic(field.getModifiers()) && field.trySetAccessible())
            .toList();
    }

    private static void writeText(StringBuilder json, String text) {
        json.append('"');
        for (char character : text.toCharArray()) {
            if (character < ' ' || character > '~' || character == '"' || character == '\\') {
                json.append("\\u%04x".formatted((int) character));
            } else {
                json.append(character);
            }
        }
        json.append('"');
    }

    private static StringBuilder separated(StringBuilder json) {
        char last = json.charAt(json.length() - 1);
        return last == '[' || last == '{' ? json : json.append(',');
    }
}

package fencepost.coordinator;

import fencepost.bridge.Arguments;
import fencepost.bridge.Reflection;
import java.lang.reflect.*;
import java.util.*;

/** Calls Kafka where its releases differ in names or parameters. */
@SuppressWarnings("unchecked")
final class Releases {
    private record Name(Class<?> type, String name) { }

    private static final Map<Name, Optional<Method>> METHODS = new HashMap<>();
    private static final Map<Name, Field> FIELDS = new HashMap<>();

    static boolean has(Object target, String method) {
        return method(target, method).isPresent();
    }

    /** Calls the first of these methods that the release has. */
    static <T> T call(Object target, List<String> names, Object... values) throws Exception {
        Method found = names.stream().flatMap(name -> method(target, name).stream()).findFirst()
            .orElseThrow(() -> new NoSuchMethodError(names.getFirst()));
        return (T) Reflection.invoke(found, target, Arguments.of(found, values));
    }

    static void callIfPresent(Object target, String name, Object... values) throws Exception {
        if (has(target, name)) call(target, List.of(name), values);
    }

    /** Follows a path of private fields. */
    static <T> T get(Object owner, String... path) {
        for (String name : path) owner = Reflection.read(field(owner, name), owner);
        return (T) owner;
    }

    static void set(Object owner, String name, Object value) throws IllegalAccessException {
        field(owner, name).set(owner, value);
    }

    private static Field field(Object owner, String name) {
        return FIELDS.computeIfAbsent(new Name(owner.getClass(), name), key -> Reflection.field(key.type, name));
    }

    private static Optional<Method> method(Object target, String name) {
        return METHODS.computeIfAbsent(new Name(target.getClass(), name), key -> Arrays.stream(key.type.getMethods())
            .filter(method -> method.getName().equals(name)).min(Comparator.comparingInt(Method::getParameterCount)));
    }
}

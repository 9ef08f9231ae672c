package fencepost.bridge;

import java.lang.reflect.*;
import java.util.*;

/** Reaches what is private in Kafka, or differs between releases. What is missing is a LinkageError. */
public final class Reflection {
    public interface Handler {
        Object handle(Method method, Object[] arguments) throws Throwable;
    }

    public static <T> T implementation(Class<T> type, Handler handler) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type},
            (_, method, arguments) -> handler.handle(method, arguments)));
    }

    public static Class<?> firstClass(String... names) {
        for (String name : names) {
            try {
                return Class.forName(name);
            } catch (ClassNotFoundException _) { /* try the next */ }
        }
        throw new NoClassDefFoundError(names[0]);
    }

    public static Field field(Class<?> type, String name) {
        try {
            Field field = type.getDeclaredField(name);
            field.setAccessible(true);
            return field;
        } catch (NoSuchFieldException _) {
            if (type.getSuperclass() == null) throw new NoSuchFieldError(name);
            return field(type.getSuperclass(), name);
        }
    }

    public static Object read(Field field, Object owner) {
        try {
            return field.get(owner);
        } catch (IllegalAccessException _) {
            throw new IllegalAccessError(field.getName());
        }
    }

    public static Method method(Class<?> type, String name) {
        return Arrays.stream(type.getMethods()).filter(method -> method.getName().equals(name)).findFirst()
            .orElseThrow(() -> new NoSuchMethodError(name));
    }

    public static Object invoke(Method method, Object target, Object... arguments) throws Exception {
        try {
            return method.invoke(target, arguments);
        } catch (InvocationTargetException e) {
            if (e.getCause() instanceof Exception cause) throw cause;
            throw (Error) e.getCause();
        }
    }
}

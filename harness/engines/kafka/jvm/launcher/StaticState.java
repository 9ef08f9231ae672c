package fencepost.launcher;

import fencepost.core.Programs;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import javax.management.MBeanServer;

/** Keeps what one run leaves in static fields from reaching the next. */
public final class StaticState {
    private static final List<Runnable> RESETS = new ArrayList<>();
    /** Real MBeans would keep dead processes in memory, and all processes would share their names. */
    private static final MBeanServer NO_MBEANS = (MBeanServer) Proxy.newProxyInstance(
        StaticState.class.getClassLoader(),
        new Class<?>[] {MBeanServer.class},
        (_, method, _) -> {
            if (method.getReturnType() == boolean.class) return false;
            return method.getReturnType() == Set.class ? Set.of() : null;
        });

    private StaticState() {}

    public static MBeanServer noMBeans() {
        return NO_MBEANS;
    }

    /** Notes the first value of an atomic number in a static field. A user's process has its own. */
    public static void addCounter(Object counter) {
        if (Programs.isCurrent()) return;
        if (counter instanceof AtomicInteger number) {
            int first = number.get();
            RESETS.add(() -> number.set(first));
        } else if (counter instanceof AtomicLong number) {
            long first = number.get();
            RESETS.add(() -> number.set(first));
        }
    }

    /** Notes the maps of a class that each run begins empty. `path` is its simple name, and may go on with fields. */
    public static void addMaps(Class<?> type, String path) {
        List<String> names = List.of(path.split("[.]"));
        if (names.size() == 1) {
            addMapsOf(type);
        } else {
            addMapAt(type, names.subList(1, names.size()));
        }
    }

    private static void addMapsOf(Class<?> type) {
        RESETS.add(() -> {
            for (Field field : type.getDeclaredFields()) {
                try {
                    if (Modifier.isStatic(field.getModifiers()) && field.trySetAccessible() && field.get(null) instanceof Map<?, ?> map) map.clear();
                } catch (IllegalAccessException impossible) {
                    throw new AssertionError(impossible);
                }
            }
        });
    }

    /** Empties the map to which these fields lead. The first is static. */
    private static void addMapAt(Class<?> type, List<String> fields) {
        RESETS.add(() -> {
            try {
                Object value = null;
                for (String name : fields) {
                    Field field = (value == null ? type : value.getClass()).getDeclaredField(name);
                    field.setAccessible(true);
                    value = field.get(value);
                }
                ((Map<?, ?>) value).clear();
            } catch (ReflectiveOperationException _) {
                // Its JVM only has to be replaced sooner.
            }
        });
    }

    static void reset() {
        List.copyOf(RESETS).forEach(Runnable::run);
    }
}

package fencepost.core;

import java.lang.reflect.Array;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.List;
import jdk.internal.misc.Unsafe;

/** Hashes the variables of the calling thread's methods, the static fields of their classes, and the objects near them. */
final class Variables {
    /** How many references are followed from a variable. */
    private static final int DEPTH = 3;
    private static final int MOST_ELEMENTS = 64;
    private static final Unsafe UNSAFE = Unsafe.getUnsafe();
    private static final Slots OF_OBJECTS = new Slots(false);
    private static final Slots OF_CLASSES = new Slots(true);

    /** `base` is null unless the field is static. */
    private record Slot(Class<?> type, Object base, long offset) {}

    /** A static map would keep the classes of a user's dead processes in memory. */
    private static final class Slots extends ClassValue<List<Slot>> {
        private final boolean areStatic;

        Slots(boolean areStatic) {
            this.areStatic = areStatic;
        }

        @Override
        protected List<Slot> computeValue(Class<?> type) {
            return slotsOf(type, areStatic);
        }
    }

    private long hash;

    private Variables() {}

    static long hash() {
        Variables variables = new Variables();
        ThreadInternals.visitFrames((frame, values) -> {
            if (isOfRuntime(frame.getDeclaringClass())) return;
            variables.add((long) frame.getMethodName().hashCode() << Integer.SIZE | frame.getByteCodeIndex());
            values.forEach(value -> variables.addObject(value, DEPTH));
            if (frame.getDeclaringClass().getClassLoader() != null) {
                variables.addFields(null, OF_CLASSES.get(frame.getDeclaringClass()), DEPTH);
            }
        });
        return variables.hash;
    }

    private static boolean isOfRuntime(Class<?> type) {
        return type.getPackageName().equals(Variables.class.getPackageName()) || type == ThreadInternals.class;
    }

    private void add(long bits) {
        hash = Dice.mix(hash + bits) + 1;
    }

    private void addObject(Object object, int depth) {
        add(object == null ? 0 : object.getClass().hashCode());
        if (object == null || depth == 0 || isOfRuntime(object.getClass()) || object instanceof Class || object instanceof ClassLoader) return;
        if (object.getClass().isArray()) {
            int length = Array.getLength(object);
            add(length);
            for (int index = 0; index < Math.min(length, MOST_ELEMENTS); index++) {
                addObject(Array.get(object, index), object instanceof Object[] ? depth - 1 : 1);
            }
        } else {
            addFields(object, OF_OBJECTS.get(object.getClass()), depth - 1);
        }
    }

    private void addFields(Object object, List<Slot> slots, int depth) {
        for (Slot slot : slots) {
            Object base = slot.base == null ? object : slot.base;
            if (!slot.type.isPrimitive()) {
                addObject(UNSAFE.getReference(base, slot.offset), depth);
            } else if (slot.type == long.class || slot.type == double.class) {
                add(UNSAFE.getLong(base, slot.offset));
            } else if (slot.type == int.class || slot.type == float.class) {
                add(UNSAFE.getInt(base, slot.offset));
            } else if (slot.type == short.class || slot.type == char.class) {
                add(UNSAFE.getShort(base, slot.offset));
            } else {
                add(UNSAFE.getByte(base, slot.offset));
            }
        }
    }

    /** The fields of Thread are left out, because the scheduler changes them. */
    private static List<Slot> slotsOf(Class<?> type, boolean areStatic) {
        List<Slot> slots = new ArrayList<>();
        for (Class<?> owner = type; owner != null && !owner.isAssignableFrom(Thread.class) && !owner.getName().endsWith("VirtualThread"); owner = owner.getSuperclass()) {
            for (Field field : fieldsOf(owner)) {
                if (Modifier.isStatic(field.getModifiers()) != areStatic) continue;
                Object base = areStatic ? UNSAFE.staticFieldBase(field) : null;
                slots.add(new Slot(field.getType(), base, areStatic ? UNSAFE.staticFieldOffset(field) : UNSAFE.objectFieldOffset(field)));
            }
        }
        return slots;
    }

    private static Field[] fieldsOf(Class<?> type) {
        try {
            return type.getDeclaredFields();
        } catch (NoClassDefFoundError _) { // a field's type is in an optional library
            return new Field[0];
        }
    }
}

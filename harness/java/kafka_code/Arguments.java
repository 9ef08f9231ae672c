package fencepost.bridge;

import java.io.*;
import java.lang.classfile.Attributes;
import java.lang.classfile.ClassFile;
import java.lang.invoke.MethodType;
import java.lang.reflect.*;
import java.util.*;

/** Calls Kafka where its releases differ in parameters. Each parameter gets the first unused value of its type. */
public final class Arguments {
    /** Only share groups use these, and no bridge has those. */
    private static final Set<String> MAY_BE_NULL = Set.of("Persister", "PartitionMetadataClient");

    /** Calls the constructor that has the most parameters. */
    public static <T> T construct(Class<T> type, Object... values) throws Exception {
        Constructor<?> longest = Collections.max(List.of(type.getDeclaredConstructors()), Comparator.comparingInt(Constructor::getParameterCount));
        longest.setAccessible(true);
        return type.cast(longest.newInstance(of(longest, values)));
    }

    /** A parameter without a value is a LinkageError, because Kafka's code would be blamed for a null. */
    public static Object[] of(Executable callee, Object[] values) {
        List<Object> unused = new ArrayList<>(Arrays.asList(values));
        Class<?>[] types = callee.getParameterTypes();
        Object[] arguments = new Object[types.length];
        for (int at = 0; at < types.length; at++) {
            Class<?> boxed = MethodType.methodType(types[at]).wrap().returnType();
            int index = 0;
            while (index < unused.size() && !boxed.isInstance(unused.get(index))) index++;
            if (index < unused.size()) arguments[at] = unused.remove(index);
            else if (!MAY_BE_NULL.contains(types[at].getSimpleName())) throw refusal(callee, at);
        }
        return arguments;
    }

    private static LinkageError refusal(Executable callee, int at) {
        String owner = callee.getDeclaringClass().getSimpleName() + (callee instanceof Method ? "." + callee.getName() : "");
        String caller = Arrays.stream(new Throwable().getStackTrace()).map(StackTraceElement::getFileName)
            .filter(file -> !file.equals("Arguments.java") && !file.equals("Releases.java")).findFirst().orElseThrow();
        return new LinkageError(caller + " has no value for the parameter " + callee.getParameterTypes()[at].getSimpleName() + " "
            + nameOf(callee, at) + " of " + owner);
    }

    /** Kafka is compiled without the names that reflection shows, so they come from the table of local variables. */
    private static String nameOf(Executable callee, int at) {
        Class<?> owner = callee.getDeclaringClass(), result = callee instanceof Method method ? method.getReturnType() : void.class;
        String name = callee instanceof Method ? callee.getName() : "<init>";
        String descriptor = MethodType.methodType(result, callee.getParameterTypes()).descriptorString();
        try (InputStream file = owner.getResourceAsStream("/" + owner.getName().replace('.', '/') + ".class")) {
            return ClassFile.of().parse(file.readAllBytes()).methods().stream()
                .filter(member -> member.methodName().equalsString(name) && member.methodType().equalsString(descriptor))
                .flatMap(member -> member.code().stream())
                .flatMap(code -> code.findAttributes(Attributes.localVariableTable()).stream())
                .flatMap(table -> table.localVariables().stream())
                .filter(variable -> variable.startPc() == 0 && !variable.name().equalsString("this"))
                .skip(at).map(variable -> variable.name().stringValue()).findFirst().orElse("at position " + (at + 1));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}

package fencepost.coverage;

import static java.util.stream.Collectors.joining;
import static org.objectweb.asm.Opcodes.*;

import java.lang.instrument.*;
import java.nio.file.*;
import java.security.ProtectionDomain;
import java.util.*;
import java.util.function.*;
import org.jacoco.core.instr.Instrumenter;
import org.jacoco.core.runtime.*;
import org.objectweb.asm.*;

/**
 * Puts JaCoCo's probes into the measured classes, and adds two things that they do not show.
 *
 * <p>A probe follows its code, so it misses a line that ends in an exception. Therefore the stack is noted whenever an
 * exception is created; Kafka's ApiException has no trace of its own. And a class is initialised only once, in whichever
 * run needs it first. So what runs meanwhile is kept apart.
 */
public final class Agent implements ClassFileTransformer {
    private static final String THROWABLE = "java/lang/Throwable", HOOK = "fencepost.coverage.exception";
    /** The JVM throws and catches exceptions of its own in these. */
    private static final Set<String> LINKING = Set.of("java.lang.ClassLoader", "java.lang.invoke.MethodHandleNatives");
    private static final RuntimeData DATA = new RuntimeData();
    private static Map<String, BitSet> probes = new HashMap<>(), initialProbes = new HashMap<>();
    private static Set<List<Object>> frames = new HashSet<>();
    private static List<String> measured;
    private static int initialising;
    private static boolean isNotingStack;
    private static String failure;

    private final Instrumenter instrumenter;

    private Agent(IRuntime runtime) {
        instrumenter = new Instrumenter(runtime);
    }

    /** The file has a line for each measured class, and for each measured package with a slash at its end. */
    public static void premain(String file, Instrumentation instrumentation) throws Exception {
        measured = Files.readAllLines(Path.of(file));
        var runtime = new SystemPropertiesRuntime();
        runtime.startup(DATA);
        noteStack(); // It must not load its own classes within an exception's constructor.
        // Throwable cannot see this class, but it can see the properties.
        System.getProperties().put(HOOK, (Runnable) Agent::noteStack);
        var agent = new Agent(runtime);
        instrumentation.addTransformer(agent, true);
        instrumentation.retransformClasses(Throwable.class);
        if (Boolean.getBoolean("fencepost.instrument")) { // See Instrument.java of the runtime for virtual time.
            instrumentation.removeTransformer(agent);
            BiFunction<String, byte[], byte[]> rewriter = (name, bytes) -> Objects.requireNonNullElse(agent.transform(null, name, null, null, bytes), bytes);
            System.getProperties().put("fencepost.instrument.rewriter", rewriter);
            System.getProperties().put("fencepost.instrument.measurements", (Supplier<String>) () -> asJson(collect()));
        }
    }

    /** The names of classes and methods need no escapes. */
    private static String asJson(Object value) {
        if (value instanceof Map<?, ?> map)
            return map.entrySet().stream().map(entry -> asJson(entry.getKey()) + ":" + asJson(entry.getValue())).collect(joining(",", "{", "}"));
        if (value instanceof Collection<?> items) return items.stream().map(Agent::asJson).collect(joining(",", "[", "]"));
        return value instanceof String ? "\"" + value + "\"" : value.toString();
    }

    /** Returns what has run since the last call. Probes are the bits of a little-endian number. */
    public static synchronized Map<String, Object> collect() {
        if (failure != null) throw new IllegalStateException(failure);
        moveProbes(probes);
        Map<String, Object> found = Map.of("probes", asText(probes), "initialProbes", asText(initialProbes), "frames", frames);
        probes = new HashMap<>();
        initialProbes = new HashMap<>();
        frames = new HashSet<>();
        initialising = 0; // An initialiser may have thrown.
        return found;
    }

    public static synchronized void beginInitialiser() {
        if (initialising++ == 0) moveProbes(probes);
    }

    public static synchronized void endInitialiser() {
        if (--initialising == 0) moveProbes(initialProbes);
    }

    private static void moveProbes(Map<String, BitSet> into) {
        DATA.collect(data -> {
            boolean[] hits = data.getProbes();
            for (int probe = 0; probe < hits.length; probe++)
                if (hits[probe]) into.computeIfAbsent(data.getName(), _ -> new BitSet()).set(probe);
        }, _ -> { }, true);
    }

    private static Map<String, String> asText(Map<String, BitSet> bits) {
        Map<String, String> texts = new HashMap<>();
        bits.forEach((name, set) -> texts.put(name, HexFormat.of().formatHex(set.toByteArray())));
        return texts;
    }

    private static synchronized void noteStack() {
        if (isNotingStack) return;
        isNotingStack = true;
        try {
            StackTraceElement[] stack = new Throwable().getStackTrace();
            for (StackTraceElement frame : stack) if (LINKING.contains(frame.getClassName())) return;
            for (StackTraceElement frame : stack) {
                String name = frame.getClassName().replace('.', '/');
                if (frame.getModuleName() == null && isMeasured(name)) frames.add(List.of(name, frame.getMethodName(), frame.getLineNumber()));
            }
        } finally {
            isNotingStack = false;
        }
    }

    private static boolean isMeasured(String name) {
        for (String pattern : measured) if (pattern.endsWith("/") ? name.startsWith(pattern) : name.equals(pattern)) return true;
        return false;
    }

    @Override
    public byte[] transform(ClassLoader loader, String name, Class<?> loaded, ProtectionDomain domain, byte[] bytes) {
        try {
            if (THROWABLE.equals(name)) return withCalls(bytes, "<init>", _ -> { }, Agent::callHook);
            if (name == null || !(name.startsWith("org/apache/kafka/") || name.startsWith("kafka/"))) return null;
            return withCalls(isMeasured(name) ? instrumenter.instrument(bytes, name) : bytes, "<clinit>",
                code -> call(code, "beginInitialiser"), code -> call(code, "endInitialiser"));
        } catch (Exception e) { // The JVM would ignore it.
            failure = "JaCoCo cannot measure " + name + ": " + Objects.requireNonNullElse(e.getCause(), e);
            return null;
        }
    }

    private static void call(MethodVisitor code, String method) {
        code.visitMethodInsn(INVOKESTATIC, Type.getInternalName(Agent.class), method, "()V", false);
    }

    private static void callHook(MethodVisitor code) {
        code.visitMethodInsn(INVOKESTATIC, "java/lang/System", "getProperties", "()Ljava/util/Properties;", false);
        code.visitLdcInsn(HOOK);
        code.visitMethodInsn(INVOKEVIRTUAL, "java/util/Properties", "get", "(Ljava/lang/Object;)Ljava/lang/Object;", false);
        code.visitTypeInsn(CHECKCAST, "java/lang/Runnable");
        code.visitMethodInsn(INVOKEINTERFACE, "java/lang/Runnable", "run", "()V", true);
    }

    /** Returns a class with further code at the start and at each return of the methods with this name. */
    private static byte[] withCalls(byte[] bytes, String method, Consumer<MethodVisitor> atStart, Consumer<MethodVisitor> atReturn) {
        var reader = new ClassReader(bytes);
        var writer = new ClassWriter(reader, 0);
        reader.accept(new ClassVisitor(ASM9, writer) {
            @Override
            public MethodVisitor visitMethod(int access, String name, String descriptor, String signature, String[] exceptions) {
                MethodVisitor code = super.visitMethod(access, name, descriptor, signature, exceptions);
                return !name.equals(method) ? code : new MethodVisitor(ASM9, code) {
                    @Override public void visitCode() { super.visitCode(); atStart.accept(code); }
                    @Override public void visitInsn(int opcode) { if (opcode == RETURN) atReturn.accept(code); super.visitInsn(opcode); }
                    @Override public void visitMaxs(int stack, int locals) { super.visitMaxs(stack + 2, locals); }
                };
            }
        }, 0);
        return writer.toByteArray();
    }
}

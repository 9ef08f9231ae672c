package fencepost.launcher;

import static java.lang.classfile.MethodTransform.transformingCode;
import static java.lang.constant.ConstantDescs.CD_Class;
import static java.lang.constant.ConstantDescs.CD_Object;
import static java.lang.constant.ConstantDescs.CD_String;
import static java.lang.constant.ConstantDescs.CD_void;
import static java.lang.constant.ConstantDescs.CLASS_INIT_NAME;
import static java.lang.constant.ConstantDescs.MTD_void;

import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassModel;
import java.lang.classfile.CodeBuilder;
import java.lang.classfile.CodeElement;
import java.lang.classfile.CodeTransform;
import java.lang.classfile.MethodModel;
import java.lang.classfile.Opcode;
import java.lang.classfile.constantpool.FieldRefEntry;
import java.lang.classfile.constantpool.MemberRefEntry;
import java.lang.classfile.constantpool.PoolEntry;
import java.lang.classfile.instruction.FieldInstruction;
import java.lang.classfile.instruction.InvokeDynamicInstruction;
import java.lang.classfile.instruction.InvokeInstruction;
import java.lang.classfile.instruction.ReturnInstruction;
import java.lang.constant.ClassDesc;
import java.lang.constant.ConstantDesc;
import java.lang.constant.DirectMethodHandleDesc;
import java.lang.constant.DynamicCallSiteDesc;
import java.lang.constant.MethodHandleDesc;
import java.lang.constant.MethodTypeDesc;
import java.util.List;
import java.util.Map;

/** Changes a class of a simulated program. It redirects the calls of the few methods that the JDK's patch cannot change. */
final class Rewriter {
    private record Target(ClassDesc owner, String method) {
        Target(String owner, String method) {
            this(ClassDesc.of(owner), method);
        }
    }

    /** By the descriptor of the JDK's class, and the method's name. */
    private static final Map<String, Target> REDIRECTED = Map.ofEntries(
        Map.entry("Ljava/lang/System;nanoTime", new Target("fencepost.core.Clocks", "readNanoTime")),
        Map.entry("Ljava/lang/System;currentTimeMillis", new Target("fencepost.core.Clocks", "readCurrentTimeMillis")),
        Map.entry("Ljava/lang/Thread;currentThread", new Target("fencepost.core.Threads", "currentThread")),
        Map.entry("Ljava/lang/Thread;onSpinWait", new Target("fencepost.core.Loop", "onSpinWait")),
        Map.entry("Ljava/lang/Thread;yield", new Target("fencepost.core.Loop", "giveWay")),
        Map.entry("Ljava/util/concurrent/locks/Lock;lock", new Target("fencepost.core.Stalls", "lock")),
        Map.entry("Ljava/util/concurrent/locks/ReentrantLock;lock", new Target("fencepost.core.Stalls", "lock")),
        Map.entry("Ljava/lang/ClassLoader;getSystemClassLoader", new Target("fencepost.core.Programs", "systemClassLoader")),
        Map.entry("Ljava/lang/ClassLoader;getSystemResource", new Target("fencepost.core.Programs", "systemResource")),
        Map.entry("Ljava/lang/ClassLoader;getSystemResources", new Target("fencepost.core.Programs", "systemResources")),
        Map.entry("Ljava/lang/ClassLoader;getSystemResourceAsStream", new Target("fencepost.core.Programs", "systemResourceAsStream")),
        Map.entry("Ljava/lang/management/ManagementFactory;getGarbageCollectorMXBeans", new Target("fencepost.core.Garbage", "collectors")),
        Map.entry("Ljava/lang/management/ManagementFactory;getRuntimeMXBean", new Target(ProcessBean.class.getName(), "current")),
        Map.entry("Ljava/lang/management/ManagementFactory;getPlatformMBeanServer", new Target(StaticState.class.getName(), "noMBeans")));
    /** The type of the only target that replaces a method of an object. */
    private static final MethodTypeDesc OF_LOCK = MethodTypeDesc.of(CD_void, ClassDesc.of("java.util.concurrent.locks.Lock"));
    private static final List<String> COUNTERS =
        List.of("Ljava/util/concurrent/atomic/AtomicInteger;", "Ljava/util/concurrent/atomic/AtomicLong;");

    private static final ClassDesc THREADS = ClassDesc.of("fencepost.core.Threads");
    private static final ClassDesc STATIC_STATE = ClassDesc.of(StaticState.class.getName());
    private static final CodeTransform REDIRECT = Rewriter::redirect;

    private final List<String> skippedMethods;
    private final List<String> learningClasses;

    /**
     * @param skippedMethods names such as "com.example.Histogram.update"; those that return nothing get an empty body
     * @param learningClasses the simple names of classes whose static maps each run begins empty, or the fields that lead to one map
     */
    Rewriter(List<String> skippedMethods, List<String> learningClasses) {
        this.skippedMethods = skippedMethods;
        this.learningClasses = learningClasses;
    }

    /**
     * Returns the changed class, or `original` itself if it needs no change. All changes are made in one pass, because the
     * jumps of a class cannot be read again without its stack maps.
     */
    byte[] rewritten(ClassFile files, String className, byte[] original) {
        ClassModel model = files.parse(original);
        boolean isRedirected = hasRedirected(model);
        boolean hasSkipped = skippedMethods.stream().anyMatch(method -> method.startsWith(className));
        if (!isRedirected && !hasSkipped && model.methods().stream().noneMatch(Rewriter::isInitialiser)) return original;
        return files.transformClass(model, (type, member) -> {
            switch (member) {
                case MethodModel method when hasSkipped && isSkipped(className, method) ->
                    type.withMethodBody(method.methodName(), method.methodType(), method.flags().flagsMask(), CodeBuilder::return_);
                case MethodModel method when isInitialiser(method) ->
                    type.transformMethod(method, transformingCode(REDIRECT.andThen(markingInitialiser(className))));
                case MethodModel method when isRedirected -> type.transformMethod(method, transformingCode(REDIRECT));
                default -> type.with(member);
            }
        });
    }

    private CodeTransform markingInitialiser(String className) {
        String simpleName = className.substring(className.lastIndexOf('.') + 1);
        List<String> learning = learningClasses.stream().filter(name -> (name + ".").startsWith(simpleName + ".")).toList();
        return new CodeTransform() {
            @Override
            public void atStart(CodeBuilder code) {
                code.invokestatic(THREADS, "beginInitialiser", MTD_void);
            }

            @Override
            public void accept(CodeBuilder code, CodeElement element) {
                if (element instanceof ReturnInstruction) {
                    for (String name : learning) {
                        code.loadConstant(ClassDesc.of(className)).loadConstant(name);
                        code.invokestatic(STATIC_STATE, "addMaps", MethodTypeDesc.of(CD_void, CD_Class, CD_String));
                    }
                    code.invokestatic(THREADS, "endInitialiser", MTD_void);
                }
                code.with(element);
            }
        };
    }

    private boolean isSkipped(String className, MethodModel method) {
        return method.methodTypeSymbol().returnType().equals(CD_void) && skippedMethods.contains(className + "." + method.methodName());
    }

    private static boolean hasRedirected(ClassModel model) {
        for (PoolEntry entry : model.constantPool()) {
            boolean isCall = entry instanceof MemberRefEntry method && targetOf(method.owner().asSymbol(), method.name().stringValue()) != null;
            if (isCall || entry instanceof FieldRefEntry field && COUNTERS.contains(field.type().stringValue())) return true;
        }
        return false;
    }

    private static boolean isInitialiser(MethodModel method) {
        return method.methodName().equalsString(CLASS_INIT_NAME);
    }

    private static Target targetOf(ClassDesc owner, String method) {
        return REDIRECTED.get(owner.descriptorString() + method);
    }

    private static void redirect(CodeBuilder code, CodeElement element) {
        switch (element) {
            case InvokeInstruction call when call.opcode() != Opcode.INVOKESPECIAL
                    && targetOf(call.owner().asSymbol(), call.name().stringValue()) instanceof Target target ->
                code.invokestatic(target.owner, target.method, call.opcode() == Opcode.INVOKESTATIC ? call.typeSymbol() : OF_LOCK);
            case FieldInstruction field when field.opcode() == Opcode.PUTSTATIC && COUNTERS.contains(field.type().stringValue()) ->
                code.dup().invokestatic(STATIC_STATE, "addCounter", MethodTypeDesc.of(CD_void, CD_Object)).with(field);
            case InvokeDynamicInstruction site -> redirectReferences(code, site);
            default -> code.with(element);
        }
    }

    /** A method reference such as System::nanoTime is no call, but an argument of a call site. */
    private static void redirectReferences(CodeBuilder code, InvokeDynamicInstruction site) {
        List<ConstantDesc> arguments = site.bootstrapArgs().stream().map(Rewriter::redirectReference).toList();
        if (arguments.equals(site.bootstrapArgs())) {
            code.with(site);
        } else {
            ConstantDesc[] changed = arguments.toArray(ConstantDesc[]::new);
            code.invokedynamic(DynamicCallSiteDesc.of(site.bootstrapMethod(), site.name().stringValue(), site.typeSymbol(), changed));
        }
    }

    private static ConstantDesc redirectReference(ConstantDesc argument) {
        if (argument instanceof DirectMethodHandleDesc handle && handle.kind() == DirectMethodHandleDesc.Kind.STATIC
                && targetOf(handle.owner(), handle.methodName()) instanceof Target target) {
            return MethodHandleDesc.ofMethod(handle.kind(), target.owner, target.method, handle.invocationType());
        }
        return argument;
    }
}

package fencepost.patcher;

import static java.lang.constant.ConstantDescs.CD_Class;
import static java.lang.constant.ConstantDescs.CD_Exception;
import static java.lang.constant.ConstantDescs.CD_Object;
import static java.lang.constant.ConstantDescs.CD_String;
import static java.lang.constant.ConstantDescs.CD_boolean;
import static java.lang.constant.ConstantDescs.CD_int;
import static java.lang.constant.ConstantDescs.CD_void;
import static java.lang.constant.ConstantDescs.MTD_void;

import fencepost.patcher.Hook.Kind;
import java.lang.classfile.AccessFlags;
import java.lang.classfile.ClassBuilder;
import java.lang.classfile.ClassElement;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.CodeBuilder;
import java.lang.classfile.CodeElement;
import java.lang.classfile.CodeModel;
import java.lang.classfile.FieldModel;
import java.lang.classfile.MethodModel;
import java.lang.classfile.Opcode;
import java.lang.classfile.TypeKind;
import java.lang.classfile.instruction.FieldInstruction;
import java.lang.classfile.instruction.InvokeInstruction;
import java.lang.classfile.instruction.ReturnInstruction;
import java.lang.constant.ClassDesc;
import java.lang.constant.MethodTypeDesc;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** Applies the hooks to one class of the JDK, and redirects some of its calls to the runtime. */
final class ClassPatch {
    private static final String THREAD = "java/lang/Thread";
    private static final ClassDesc CD_THREAD = ClassDesc.ofInternalName(THREAD);
    /** Its salt decides the order of Set.of and Map.of. It comes from the clock, or from the JVM that makes an AOT cache. */
    private static final String SALTED = "java/util/ImmutableCollections";
    /** The runtime cannot name these classes, so it gets their objects as those of a superclass. */
    private static final Map<String, ClassDesc> HIDDEN = Map.of(
        "java/lang/VirtualThread", CD_THREAD, "sun/nio/fs/UnixException", CD_Exception, "sun/nio/fs/UnixPath", ClassDesc.of("java.nio.file.Path"),
        "java/io/UnixFileSystem", CD_Object);
    private static final String START = "call of Thread.start0";
    private static final String PARENT = "call of currentThread in a constructor of Thread";
    private static final String SALT = "salt in ImmutableCollections";
    private static final String PINNED_SUFFIX = "$pinned";

    private final String name;
    private final ClassDesc self;
    private final List<Hook> hooksOfClass;
    private final boolean readsClock;
    private final Consumer<String> applied;

    /** `applied` is told of each of the `required` changes that is made. */
    ClassPatch(String name, boolean readsClock, Consumer<String> applied) {
        this.name = name;
        this.self = ClassDesc.ofInternalName(name);
        this.hooksOfClass = Hook.ALL.stream().filter(hook -> hook.owner().equals(name)).toList();
        this.readsClock = readsClock;
        this.applied = applied;
    }

    /** Returns the names of the changes without which the runtime would be wrong. */
    static List<String> required() {
        Stream<String> hooks = Hook.ALL.stream().map(ClassPatch::nameOf);
        return Stream.of(hooks, Hook.OPENED.stream(), Stream.of(START, PARENT, SALT)).flatMap(names -> names).toList();
    }

    static boolean concerns(String name) {
        boolean isOpened = Hook.OPENED.stream().anyMatch(member -> member.startsWith(name + "."));
        return name.equals("java/lang/Class") || isOpened || Hook.ALL.stream().anyMatch(hook -> hook.owner().equals(name));
    }

    private static String nameOf(Hook hook) {
        return hook.owner() + "." + hook.method();
    }

    byte[] apply(byte[] original) {
        // The JVM does not verify the classes of java.base, so they need no stack maps.
        ClassFile files = ClassFile.of(ClassFile.StackMapsOption.DROP_STACK_MAPS);
        ClassTransform members = this::changeMember;
        return files.transformClass(files.parse(original), members.andThen(ClassTransform.endHandler(this::addMembers)));
    }

    private void addMembers(ClassBuilder type) {
        switch (name) {
            case THREAD -> type.withField("simulated", CD_Object, 0);
            case "java/io/FileDescriptor" -> type.withField("simulated", CD_Object, ClassFile.ACC_PUBLIC);
            case "java/util/Random" -> type.withField("seededInRun", CD_int, ClassFile.ACC_PUBLIC | ClassFile.ACC_TRANSIENT);
            // All objects have the same identity hash, which would turn the JDK's tables of classes into lists.
            case "java/lang/Class" -> type.withMethodBody("hashCode", MethodTypeDesc.of(CD_int), ClassFile.ACC_PUBLIC, code -> code
                .aload(0)
                .invokevirtual(CD_Class, "getName", MethodTypeDesc.of(CD_String))
                .invokestatic(ClassDesc.of("fencepost.core.Names"), "hashOf", MethodTypeDesc.of(CD_int, CD_String))
                .ireturn());
            default -> { }
        }
    }

    private void changeMember(ClassBuilder type, ClassElement member) {
        switch (member) {
            case MethodModel method -> changeMethod(type, method);
            case FieldModel field -> type.transformField(field, (builder, part) -> {
                if (part instanceof AccessFlags flags) {
                    builder.withFlags(flagsOf(field.fieldName().stringValue(), flags));
                } else {
                    builder.with(part);
                }
            });
            case AccessFlags flags when Hook.OPENED.contains(name) -> {
                applied.accept(name);
                type.withFlags(flags.flagsMask() | ClassFile.ACC_PUBLIC);
            }
            default -> type.with(member);
        }
    }

    private int flagsOf(String member, AccessFlags flags) {
        if (!Hook.OPENED.contains(name + "." + member)) return flags.flagsMask();
        applied.accept(name + "." + member);
        boolean isStatic = (flags.flagsMask() & ClassFile.ACC_STATIC) != 0; // a constant must stay one
        return flags.flagsMask() & ~(ClassFile.ACC_PRIVATE | (isStatic ? 0 : ClassFile.ACC_FINAL)) | ClassFile.ACC_PUBLIC;
    }

    private void changeMethod(ClassBuilder type, MethodModel method) {
        String methodName = method.methodName().stringValue();
        MethodTypeDesc declared = method.methodTypeSymbol();
        int flags = flagsOf(methodName, method.flags());
        String signature = methodName + declared.descriptorString();
        List<Hook> hooks = hooksOfClass.stream().filter(hook -> signature.startsWith(hook.method())).toList();
        boolean isStatic = (flags & ClassFile.ACC_STATIC) != 0;
        MethodTypeDesc withThis = isStatic ? declared : declared.insertParameterTypes(0, self);
        boolean isPinned = hooks.stream().anyMatch(hook -> hook.kind() == Kind.PINNED);
        if (method.code().isPresent()) hooks.forEach(hook -> applied.accept(nameOf(hook)));
        if (isPinned) {
            type.withMethodBody(methodName, declared, flags & ~ClassFile.ACC_SYNCHRONIZED, code -> {
                call(code, "Threads.pin", MTD_void);
                loadAll(code, withThis);
                code.invoke(isStatic ? Opcode.INVOKESTATIC : Opcode.INVOKEVIRTUAL, self, methodName + PINNED_SUFFIX, declared, false);
                call(code, "Threads.unpin", MTD_void);
                code.return_(TypeKind.from(declared.returnType()));
            });
        }
        type.withMethod(isPinned ? methodName + PINNED_SUFFIX : methodName, declared, flags, builder -> method.forEach(part -> {
            if (part instanceof CodeModel body) {
                builder.withCode(code -> writeBody(code, methodName, body, hooks, withThis, isStatic));
            } else if (!(part instanceof AccessFlags)) {
                builder.with(part);
            }
        }));
    }

    private void writeBody(CodeBuilder code, String methodName, CodeModel body, List<Hook> hooks, MethodTypeDesc type, boolean isStatic) {
        if (!hooks.isEmpty() && hooks.getFirst().kind() == Kind.ALWAYS) {
            delegate(code, hooks.getFirst(), type);
            return;
        }
        hooks.forEach(hook -> writeEntry(code, hook, type, isStatic ? 0 : 1));
        for (CodeElement element : body) {
            if (element instanceof ReturnInstruction) hooks.forEach(hook -> writeExit(code, hook, type));
            if (!(element instanceof InvokeInstruction call && redirect(code, methodName, call))) code.with(element);
            if (element instanceof InvokeInstruction call) {
                filterValue(code, call.owner().asInternalName() + "." + call.name(), call.typeSymbol().returnType());
            } else if (element instanceof FieldInstruction field && field.opcode() == Opcode.GETSTATIC) {
                filterValue(code, field.owner().asInternalName() + "." + field.name(), field.typeSymbol());
            }
        }
    }

    private void filterValue(CodeBuilder code, String member, ClassDesc type) {
        if (hookOfUse(Kind.USED, member) instanceof Hook hook) call(code, hook.target(), unary(type));
    }

    /** Returns the hook for a use of this member, which then counts as applied; or null. */
    private Hook hookOfUse(Kind kind, String member) {
        for (Hook hook : hooksOfClass) {
            if (hook.kind() == kind && hook.method().equals(member)) {
                applied.accept(nameOf(hook));
                return hook;
            }
        }
        return null;
    }

    /** `first` is the position of the first argument in `type`. */
    private static void writeEntry(CodeBuilder code, Hook hook, MethodTypeDesc type, int first) {
        switch (hook.kind()) {
            case IF_SIMULATED -> {
                call(code, "Simulation.isSimulated", MethodTypeDesc.of(CD_boolean));
                code.ifThen(block -> delegate(block, hook, type));
            }
            case IF_PROGRAM -> {
                call(code, "Programs.isCurrent", MethodTypeDesc.of(CD_boolean));
                code.ifThen(block -> delegate(block, hook, type));
            }
            case IF_FACADE -> {
                call(code.aload(0), "Threads.isFacade", MethodTypeDesc.of(CD_boolean, CD_THREAD));
                code.ifThen(block -> delegate(block, hook, type));
            }
            case IF_COMMON_POOL -> {
                call(code.aload(0), "Pools.isCommonPoolOfKafka", MethodTypeDesc.of(CD_boolean, ClassDesc.of("java.util.concurrent.ForkJoinPool")));
                code.ifThen(block -> delegate(block, hook, type));
            }
            case BEFORE -> call(loadAll(code, type), hook.target(), type.changeReturnType(CD_void));
            case ARGUMENT -> call(code.aload(first), hook.target(), unary(type.parameterType(first))).astore(first);
            case ESCAPE_OF_PROGRAM -> call(code.loadConstant(hook.target()), "Programs.refuse", MethodTypeDesc.of(CD_void, CD_String));
            case ESCAPE_OF_OTHERS -> call(code.loadConstant(hook.target()), "Programs.refuseOthers", MethodTypeDesc.of(CD_void, CD_String));
            case ESCAPE -> call(code.loadConstant(hook.target()), "Simulation.refuse", MethodTypeDesc.of(CD_void, CD_String));
            default -> { }
        }
    }

    private static void writeExit(CodeBuilder code, Hook hook, MethodTypeDesc type) {
        switch (hook.kind()) {
            case AFTER -> call(loadAll(code, type), hook.target(), type.changeReturnType(CD_void));
            case RESULT -> call(code, hook.target(), unary(type.returnType()));
            case OUTCOME -> call(loadAll(code, type), hook.target(), type.insertParameterTypes(0, type.returnType()));
            default -> { }
        }
    }

    /** Writes the replacement of a call, and returns whether it has one. */
    private boolean redirect(CodeBuilder code, String methodName, InvokeInstruction call) {
        String called = call.owner().asInternalName() + "." + call.name();
        boolean isClock = called.equals("java/lang/System.nanoTime") || called.equals("java/lang/System.currentTimeMillis");
        if (called.equals("jdk/internal/misc/CDS.getRandomSeedForDumping") && name.equals(SALTED)) {
            applied.accept(SALT);
            code.loadConstant(1L);
        } else if (isClock && readsClock) {
            call(code, "Clocks." + call.name(), call.typeSymbol());
        } else if (called.equals(THREAD + ".start0")) {
            applied.accept(START);
            call(code, "Threads.start", MethodTypeDesc.of(CD_void, CD_THREAD));
        } else if (called.equals(THREAD + ".currentThread") && name.equals(THREAD) && methodName.equals("<init>")) {
            // A new thread inherits from the facade. Otherwise it would be a daemon, as every virtual thread is.
            applied.accept(PARENT);
            call(code, "Threads.parent", call.typeSymbol());
        } else if (hookOfUse(Kind.CALLED, called) instanceof Hook hook) {
            boolean isStatic = call.opcode() == Opcode.INVOKESTATIC;
            call(code, hook.target(), isStatic ? call.typeSymbol() : call.typeSymbol().insertParameterTypes(0, call.owner().asSymbol()));
        } else {
            return false;
        }
        return true;
    }

    private static void delegate(CodeBuilder code, Hook hook, MethodTypeDesc type) {
        call(loadAll(code, type), hook.target(), type).return_(TypeKind.from(type.returnType()));
    }

    private static CodeBuilder call(CodeBuilder code, String target, MethodTypeDesc type) {
        String[] parts = target.split("\\.");
        List<ClassDesc> parameters = type.parameterList().stream().map(ClassPatch::visible).toList();
        return code.invokestatic(ClassDesc.of("fencepost.core", parts[0]), parts[1], MethodTypeDesc.of(type.returnType(), parameters));
    }

    private static ClassDesc visible(ClassDesc type) {
        String descriptor = type.descriptorString();
        return type.isClassOrInterface() ? HIDDEN.getOrDefault(descriptor.substring(1, descriptor.length() - 1), type) : type;
    }

    private static CodeBuilder loadAll(CodeBuilder code, MethodTypeDesc type) {
        int slot = 0;
        for (ClassDesc parameter : type.parameterList()) {
            code.loadLocal(TypeKind.from(parameter), slot);
            slot += TypeKind.from(parameter).slotSize();
        }
        return code;
    }

    private static MethodTypeDesc unary(ClassDesc type) {
        return MethodTypeDesc.of(type, type);
    }
}

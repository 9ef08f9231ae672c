package fencepost.launcher;

import static java.lang.classfile.ClassTransform.transformingMethodBodies;
import static java.lang.constant.ConstantDescs.CD_Object;
import static java.lang.constant.ConstantDescs.CD_String;
import static java.lang.constant.ConstantDescs.CD_void;
import static java.lang.constant.ConstantDescs.INIT_NAME;

import fencepost.core.Program;
import fencepost.core.Programs;
import fencepost.core.Simulation;
import java.lang.classfile.ClassFile;
import java.lang.classfile.CodeBuilder;
import java.lang.classfile.CodeElement;
import java.lang.classfile.CodeTransform;
import java.lang.classfile.MethodModel;
import java.lang.classfile.MethodTransform;
import java.lang.classfile.TypeKind;
import java.lang.classfile.instruction.ReturnInstruction;
import java.lang.constant.ClassDesc;
import java.lang.constant.MethodTypeDesc;
import java.lang.reflect.AccessFlag;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/** The native objects of RocksDB that one process has made. The death of a real process would free them, with their locks. */
public final class RocksDbHandles {
    private static final String HANDLE = "org.rocksdb.AbstractImmutableNativeReference";
    private static final Pattern DATABASE = Pattern.compile("org\\.rocksdb\\.\\w+DB");
    /** All texts among the arguments of these static methods are folders. */
    private static final Pattern WITH_PATHS = Pattern.compile("open\\w*|listColumnFamilies|destroyDB");
    private static final ClassDesc SELF = ClassDesc.of(RocksDbHandles.class.getName());

    private final List<AutoCloseable> handles = new ArrayList<>();

    RocksDbHandles() {}

    /** Returns a class that calls `add` and `realPath`, or `original` if it needs neither. */
    static byte[] rewritten(ClassFile files, String className, byte[] original) {
        if (className.equals(HANDLE)) {
            return files.transformClass(files.parse(original), transformingMethodBodies(method -> method.methodName().equalsString(INIT_NAME), (code, element) -> {
                if (element instanceof ReturnInstruction) code.aload(0).invokestatic(SELF, "add", MethodTypeDesc.of(CD_void, CD_Object));
                code.with(element);
            }));
        }
        if (!DATABASE.matcher(className).matches()) return original;
        return files.transformClass(files.parse(original), (type, member) -> {
            if (member instanceof MethodModel method && method.flags().has(AccessFlag.STATIC) && WITH_PATHS.matcher(method.methodName().stringValue()).matches()) {
                type.transformMethod(method, MethodTransform.transformingCode(withRealPaths(method.methodTypeSymbol())));
            } else {
                type.with(member);
            }
        });
    }

    private static CodeTransform withRealPaths(MethodTypeDesc method) {
        return new CodeTransform() {
            @Override
            public void atStart(CodeBuilder code) {
                int slot = 0;
                for (ClassDesc parameter : method.parameterList()) {
                    if (parameter.equals(CD_String)) code.aload(slot).invokestatic(SELF, "realPath", MethodTypeDesc.of(CD_String, CD_String)).astore(slot);
                    slot += TypeKind.from(parameter).slotSize();
                }
            }

            @Override
            public void accept(CodeBuilder code, CodeElement element) {
                code.with(element);
            }
        };
    }

    public static String realPath(String path) {
        return Programs.current() instanceof Program program ? program.writablePath(path) : path;
    }

    /** The program's own subclasses are left out, because a dead process must run no code. */
    public static void add(Object handle) {
        if (Programs.current() instanceof Program program && handle.getClass().getClassLoader() != program.loader) {
            ((ProcessLoader) program.loader).handles.handles.add((AutoCloseable) handle);
        }
    }

    /** Closes all that is still open, the newest first. What is only in a memtable is lost. */
    void abandon() {
        try {
            for (AutoCloseable handle : handles) {
                if (DATABASE.matcher(handle.getClass().getName()).matches()) forbidFlush(handle);
            }
            for (AutoCloseable handle : handles.reversed()) handle.close();
        } catch (Exception failure) {
            Simulation.escape("RocksDB cannot be closed as a kill would close it: " + failure);
        }
        handles.clear();
    }

    private static void forbidFlush(Object database) throws ReflectiveOperationException {
        Class<?> type = database.getClass();
        if (!(Boolean) type.getMethod("isOwningHandle").invoke(database)) return;
        Class<?> optionsType = type.getClassLoader().loadClass("org.rocksdb.MutableDBOptions");
        Object builder = optionsType.getMethod("builder").invoke(null);
        builder.getClass().getMethod("setAvoidFlushDuringShutdown", boolean.class).invoke(builder, true);
        type.getMethod("setDBOptions", optionsType).invoke(database, builder.getClass().getMethod("build").invoke(builder));
    }
}

package fencepost.coverage;

import static org.objectweb.asm.Opcodes.*;

import java.util.*;
import java.util.regex.Pattern;
import org.objectweb.asm.Handle;
import org.objectweb.asm.Type;
import org.objectweb.asm.tree.*;

/** Tells whether an instruction changes an object. A method that the build has is read; any other goes by its name. */
final class Effects {
    private static final Pattern CHANGING = Pattern.compile(
        "(accept|add|cancel|clear|compareAnd|complete|compute|decrement|fill|getAnd|increment|merge|offer|poll|pop|push|put"
            + "|remove|replace|retain|reverse|run|set|shuffle|sort|update|write)([A-Z].*|Set)?");
    private static final Pattern TEXT_OR_LOG = Pattern.compile("java/lang/String.*|java/util/StringJoiner|org/slf4j/.*");

    private final Build build;
    private final Map<MethodNode, Boolean> known = new HashMap<>();

    Effects(Build build) {
        this.build = build;
    }

    boolean has(AbstractInsnNode node) {
        if (node instanceof MethodInsnNode call) return ofCall(call.owner, call.name, call.desc);
        if (node instanceof InvokeDynamicInsnNode site && site.bsm.getOwner().endsWith("/LambdaMetafactory")) {
            Handle target = (Handle) site.bsmArgs[1];
            return ofCall(target.getOwner(), target.getName(), target.getDesc());
        }
        int opcode = node.getOpcode();
        // References are stored into arrays for variable arguments.
        return opcode == PUTFIELD || opcode == PUTSTATIC || (opcode >= IASTORE && opcode <= SASTORE && opcode != AASTORE);
    }

    private boolean ofCall(String owner, String name, String descriptor) {
        if (TEXT_OR_LOG.matcher(owner).matches() || name.equals("<init>") || name.equals("toString")) return false;
        for (ClassNode type = build.type(owner); type != null; type = build.type(type.superName)) {
            MethodNode method = Build.method(type, name, descriptor);
            if (method != null && method.instructions.size() > 0) return ofBody(method);
        }
        return CHANGING.matcher(name).matches() || Type.getReturnType(descriptor) == Type.VOID_TYPE;
    }

    private boolean ofBody(MethodNode method) {
        if (known.putIfAbsent(method, true) == null) { // Recursion counts as an effect.
            List<AbstractInsnNode> code = List.of(method.instructions.toArray());
            // Without a field, and without a collection among its arguments, it can fill only a collection of its own.
            boolean ownsCollections = code.stream().noneMatch(FieldInsnNode.class::isInstance)
                && !method.desc.substring(0, method.desc.indexOf(')')).contains("L");
            known.put(method, code.stream().anyMatch(node ->
                !(ownsCollections && node instanceof MethodInsnNode call && call.owner.startsWith("java/util/")) && has(node)));
        }
        return known.get(method);
    }
}

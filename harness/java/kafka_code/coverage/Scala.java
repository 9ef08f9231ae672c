package fencepost.coverage;

import static org.objectweb.asm.Opcodes.*;

import java.util.*;
import java.util.stream.IntStream;
import org.objectweb.asm.tree.*;

/** Recognises the names and the code that Scala's compiler makes up. JaCoCo has no filters for them. */
final class Scala {
    private static final Set<Integer> OF_NULL_CASE = Set.of(POP, ALOAD, LDC, IFNULL, IFNONNULL, GOTO, RETURN);
    private static final String OF_CASE_CLASS = "copy|product[A-Z]\\w+|canEqual|equals|hashCode|toString|apply|unapply|writeReplace";

    private Scala() { }

    static boolean hasCompiled(ClassNode type) {
        return type != null && type.attrs != null && type.attrs.stream().anyMatch(attribute -> attribute.type.matches("Scala(Sig)?"));
    }

    /** Local methods and captured variables are numbered through the whole file, so an edit elsewhere renames them. */
    static String withoutNumber(String name) {
        return name.matches("x\\$\\d+|.*\\$default\\$\\d+") ? name : name.replaceFirst("(\\$\\d+)+$", "");
    }

    /** Returns the name that the source has for a method. For a lambda, it is that of the method around it. */
    static String sourceName(String method) {
        return withoutNumber(method.replaceFirst("^\\$anonfun\\$|^.*\\$\\$", "").replaceFirst("\\$adapted$", ""));
    }

    /** Returns the instructions for which the source has no code. */
    static BitSet generatedIn(Body body) {
        var found = new BitSet();
        if (isForwarder(body) || isOfCaseClass(body)) found.set(0, body.size());
        for (int at = 1; at < body.size(); at++) {
            AbstractInsnNode node = body.code.get(at), before = body.code.get(at - 1);
            if (node.getOpcode() == IFNONNULL && before.getOpcode() == DUP && isNullCaseOfEquals(body, at))
                found.set(at + 1, body.targets(at).get(""));
            if (node.getOpcode() != ATHROW) continue;
            // The check of an inlined call's receiver, and the end of a match.
            if (before.getOpcode() == ACONST_NULL || (before instanceof MethodInsnNode call && call.owner.equals("scala/MatchError")))
                found.set(at);
        }
        return found;
    }

    /** `a == b` has a branch of its own for the case that `a` is null. */
    private static boolean isNullCaseOfEquals(Body body, int jump) {
        int end = body.targets(jump).get("");
        return jump < end && end + 1 < body.size() && body.code.get(end + 1) instanceof MethodInsnNode call && call.name.equals("equals")
            && IntStream.range(jump + 1, end).allMatch(at -> OF_NULL_CASE.contains(body.code.get(at).getOpcode()));
    }

    /** An object's methods have static forwarders, and a trait's have one in the trait and one in each class. */
    private static boolean isForwarder(Body body) {
        String name = body.method.name;
        var calls = body.code.stream().filter(MethodInsnNode.class::isInstance).map(MethodInsnNode.class::cast).toList();
        String callee = calls.size() == 1 && body.code.stream().allMatch(Scala::onlyForwards) ? calls.getFirst().name : "";
        if ((body.method.access & ACC_STATIC) == 0) return callee.equals(name + "$");
        // Only the object's own methods can have been inlined into their forwarders.
        ClassNode object = body.build.type(body.type.name + "$");
        boolean isOfObject = object != null && name.matches("[^$<].*") && Build.method(object, name, body.method.desc) != null;
        return isOfObject || name.equals(callee) || name.equals(callee + "$");
    }

    private static boolean onlyForwards(AbstractInsnNode node) {
        return node instanceof VarInsnNode || node instanceof MethodInsnNode || (node.getOpcode() >= IRETURN && node.getOpcode() <= RETURN)
            || (node instanceof FieldInsnNode field && field.name.equals("MODULE$"));
    }

    /** The generated methods of a case class and of its companion have the line of the class's name. */
    private static boolean isOfCaseClass(Body body) {
        MethodNode arity = Build.method(body.type, "productArity", "()I");
        ClassNode companion = body.build.type(body.type.name.replaceFirst("\\$$", ""));
        if (arity == null && companion != null) arity = Build.method(companion, "productArity", "()I");
        if (arity == null) return false;
        if (body.method.name.startsWith("copy$default$")) return true;
        return body.method.name.matches(OF_CASE_CLASS) && Arrays.stream(arity.instructions.toArray())
            .anyMatch(node -> node instanceof LineNumberNode number && body.lines.stream().allMatch(line -> line == number.line));
    }
}

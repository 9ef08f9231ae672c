package fencepost.coverage;

import java.util.*;
import org.jacoco.core.internal.analysis.filter.*;
import org.objectweb.asm.Opcodes;
import org.objectweb.asm.tree.AbstractInsnNode;

/** The code of a method that only the compiler has written, and the copies of `finally` blocks. */
final class Generated implements IFilterContext, IFilterOutput {
    final BitSet instructions = new BitSet();
    private final Body body;
    private final Map<AbstractInsnNode, Set<AbstractInsnNode>> copies = new HashMap<>();

    Generated(Body body) {
        this.body = body;
        int access = body.method.access;
        if (Scala.hasCompiled(body.type)) {
            instructions.or(Scala.generatedIn(body));
            body.method.access &= ~Opcodes.ACC_SYNTHETIC; // Scala has the user's code in synthetic methods, which JaCoCo would ignore.
        }
        Filters.all().filter(body.method, this, this);
        body.method.access = access;
    }

    /** Returns an instruction with its copies. */
    Set<AbstractInsnNode> copiesOf(AbstractInsnNode node) {
        return copies.getOrDefault(node, Set.of(node));
    }

    public void ignore(AbstractInsnNode first, AbstractInsnNode last) {
        instructions.set(body.position(first), body.position(last) + (last.getOpcode() < 0 ? 0 : 1));
    }

    public void merge(AbstractInsnNode instruction, AbstractInsnNode other) {
        Set<AbstractInsnNode> all = new HashSet<>(copiesOf(instruction));
        all.addAll(copiesOf(other));
        all.forEach(node -> copies.put(node, all));
    }

    public void replaceBranches(AbstractInsnNode source, Replacements replacements) { }
    public String getClassName() { return body.type.name; }
    public String getSuperClassName() { return body.type.superName; }
    public Set<String> getClassAnnotations() { return Set.of(); }
    public Set<String> getClassAttributes() { return Set.of(); }
    public int getClassAccess() { return body.type.access; }
    public String getSourceFileName() { return body.type.sourceFile; }
    public KotlinSMAP getKotlinSMAP() { return null; }
}

package fencepost.coverage;

import static org.objectweb.asm.Opcodes.*;

import java.util.*;
import org.objectweb.asm.Handle;
import org.objectweb.asm.Type;
import org.objectweb.asm.tree.*;

/**
 * A lambda in an inner class's constructor may need only the outer object. Newer compilers capture that, and older
 * ones the inner object. This rewrites the older form into the newer, which moves no probe.
 */
final class OuterObjects {
    private OuterObjects() { }

    static void captureDirectly(ClassNode type) {
        for (MethodNode method : type.methods)
            if (method.name.equals("<init>"))
                for (AbstractInsnNode node : method.instructions)
                    if (Origins.isLambda(node)) rewrite(type, method, (InvokeDynamicInsnNode) node);
    }

    private static void rewrite(ClassNode type, MethodNode constructor, InvokeDynamicInsnNode site) {
        Handle target = (Handle) site.bsmArgs[1];
        MethodNode lambda = target.getOwner().equals(type.name) ? Build.method(type, target.getName(), target.getDesc()) : null;
        if (lambda == null || !Body.isLambda(lambda) || (lambda.access & ACC_STATIC) != 0) return;
        AbstractInsnNode self = site;
        for (int captured = Type.getArgumentTypes(site.desc).length; captured > 0 && self != null; captured--) self = self.getPrevious();
        List<AbstractInsnNode> uses = Arrays.stream(lambda.instructions.toArray())
            .filter(node -> Variables.slot(node) == 0).map(AbstractInsnNode::getNext).toList();
        if (Variables.slot(self) != 0 || uses.isEmpty() || !uses.stream().allMatch(node -> isOuter(node, constructor))) return;
        String outer = ((FieldInsnNode) uses.getFirst()).desc;
        uses.forEach(lambda.instructions::remove);
        ((VarInsnNode) self).var = 1;
        lambda.access |= ACC_STATIC;
        lambda.desc = "(" + outer + lambda.desc.substring(1);
        site.desc = "(" + outer + site.desc.substring(site.desc.indexOf(';') + 1);
        site.bsmArgs = site.bsmArgs.clone();
        site.bsmArgs[1] = new Handle(H_INVOKESTATIC, type.name, lambda.name, lambda.desc, false);
    }

    private static boolean isOuter(AbstractInsnNode node, MethodNode constructor) {
        return node instanceof FieldInsnNode field && field.getOpcode() == GETFIELD && field.name.matches("this\\$\\d+")
            && constructor.desc.startsWith("(" + field.desc);
    }
}

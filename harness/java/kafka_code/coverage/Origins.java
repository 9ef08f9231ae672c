package fencepost.coverage;

import static org.objectweb.asm.Opcodes.*;

import java.util.*;
import java.util.function.Predicate;
import org.objectweb.asm.Type;
import org.objectweb.asm.tree.*;
import org.objectweb.asm.tree.analysis.*;

/** Where the objects that a method's instructions work on come from, through its variables, casts and chains of calls. */
final class Origins extends SourceInterpreter {
    private final MethodNode method;
    private final List<AbstractInsnNode> parameters = new ArrayList<>();
    private final Frame<SourceValue>[] frames;

    Origins(String owner, MethodNode method) {
        super(ASM9);
        this.method = method;
        try {
            frames = new Analyzer<>(this).analyze(owner, method);
        } catch (AnalyzerException _) {
            throw new IllegalArgumentException(owner + "." + method.name + " is no valid bytecode");
        }
    }

    static boolean isLambda(AbstractInsnNode node) {
        return node instanceof InvokeDynamicInsnNode site && site.bsm.getOwner().endsWith("/LambdaMetafactory");
    }

    /** Returns whether an instruction writes to an object's field or an array. */
    static boolean isStore(AbstractInsnNode node) {
        return node.getOpcode() == PUTFIELD || (node.getOpcode() >= IASTORE && node.getOpcode() <= SASTORE);
    }

    /** Returns for each operand of a call or a store whether it was created `inside`, or is one of the own parameters. */
    List<Boolean> ownOperands(AbstractInsnNode node, Predicate<AbstractInsnNode> inside, List<Boolean> ownParameters) {
        Frame<SourceValue> frame = frames[method.instructions.indexOf(node)];
        List<Boolean> own = new ArrayList<>();
        for (int depth = operands(node); depth > 0; depth--) {
            Set<AbstractInsnNode> origins = frame == null ? Set.of() : frame.getStack(frame.getStackSize() - depth).insns;
            own.add(!origins.isEmpty() && origins.stream().allMatch(origin -> {
                int index = parameters.indexOf(origin);
                return index < 0 ? creates(origin) && inside.test(origin) : index < ownParameters.size() && ownParameters.get(index);
            }));
        }
        return own;
    }

    private static int operands(AbstractInsnNode node) {
        if (node instanceof MethodInsnNode call) return Type.getArgumentTypes(call.desc).length + (call.getOpcode() == INVOKESTATIC ? 0 : 1);
        if (node instanceof InvokeDynamicInsnNode site) return Type.getArgumentTypes(site.desc).length;
        return node.getOpcode() == PUTFIELD ? 2 : isStore(node) ? 3 : 0;
    }

    private static boolean creates(AbstractInsnNode node) {
        if (node instanceof MethodInsnNode call)
            return (call.owner + "." + call.name).matches(
                "(java|org/apache/kafka/timeline)/.*\\.(iterator|stream)|java/util/(stream/\\w*Stream\\.(of|range\\w*)|function/Function\\.identity)");
        return node.getOpcode() == NEW || node.getOpcode() == NEWARRAY || node.getOpcode() == ANEWARRAY || isLambda(node);
    }

    @Override
    public SourceValue newParameterValue(boolean isInstanceMethod, int slot, Type type) {
        parameters.add(new InsnNode(NOP));
        return new SourceValue(type.getSize(), parameters.getLast());
    }

    @Override
    public SourceValue newExceptionValue(TryCatchBlockNode block, Frame<SourceValue> frame, Type type) {
        return new SourceValue(1, block.handler);
    }

    @Override
    public SourceValue copyOperation(AbstractInsnNode node, SourceValue value) {
        return value;
    }

    @Override
    public SourceValue unaryOperation(AbstractInsnNode node, SourceValue value) {
        return node.getOpcode() == CHECKCAST ? value : super.unaryOperation(node, value);
    }

    @Override
    public SourceValue naryOperation(AbstractInsnNode node, List<? extends SourceValue> values) {
        boolean isChained = node instanceof MethodInsnNode call && call.getOpcode() != INVOKESTATIC
            && (call.owner + call.desc).matches("(java/lang/StringBuilder|java/util/StringJoiner)\\(.*\\)L\\1;|java/util/stream/.*Stream;");
        return isChained ? values.getFirst() : super.naryOperation(node, values);
    }
}

package fencepost.coverage;

import static org.objectweb.asm.Opcodes.*;

import java.util.*;
import org.objectweb.asm.Type;
import org.objectweb.asm.tree.*;
import org.objectweb.asm.tree.analysis.*;

/** The local variables of a method. Blocks reuse slots, so a variable is a set of writes, and the reads that they reach. */
final class Variables {
    /** The variable of each parameter, beginning with `this`. */
    final List<Object> parameters = new ArrayList<>();
    /** Their names, or null if the class was compiled without them. */
    final List<String> parameterNames = new ArrayList<>();
    final List<Type> parameterTypes = new ArrayList<>();
    private final Body body;
    private final Frame<SourceValue>[] frames;
    private final Map<Object, Object> joined = new HashMap<>();

    Variables(Body body) {
        this.body = body;
        var interpreter = new SourceInterpreter(ASM9) {
            @Override
            public SourceValue newParameterValue(boolean isInstanceMethod, int slot, Type type) {
                var write = new InsnNode(NOP);
                parameters.add(write);
                parameterNames.add(parameterName(slot));
                parameterTypes.add(type);
                return new SourceValue(type.getSize(), write);
            }
        };
        try {
            frames = new Analyzer<>(interpreter).analyze(body.type.name, body.method);
        } catch (AnalyzerException _) {
            throw new IllegalArgumentException(body.type.name + "." + body.method.name + " is no valid bytecode");
        }
        for (int at = 0; at < body.size(); at++) {
            AbstractInsnNode node = body.code.get(at);
            if (slot(node) < 0 || isWrite(node) || frame(at) == null) continue;
            for (AbstractInsnNode write : frame(at).getLocal(slot(node)).insns)
                if (root(write) != root(node)) joined.put(root(node), root(write));
        }
        parameters.replaceAll(this::root);
    }

    /** Returns the index of the only parameter of this type, or -1. */
    int onlyParameterOf(Type type) {
        return Collections.frequency(parameterTypes, type) == 1 ? parameterTypes.indexOf(type) : -1;
    }

    /** Returns -1 if the instruction uses no variable. */
    static int slot(AbstractInsnNode node) {
        return node instanceof VarInsnNode use ? use.var : node instanceof IincInsnNode increment ? increment.var : -1;
    }

    static boolean isWrite(AbstractInsnNode node) {
        return node.getOpcode() >= ISTORE && node.getOpcode() <= ASTORE;
    }

    /** Returns the variable that an instruction uses, or null. */
    Object at(int at) {
        return slot(body.code.get(at)) < 0 ? null : root(body.code.get(at));
    }

    /** Returns whether no operand is pending before an instruction, as between two statements. */
    boolean hasEmptyStack(int at) {
        return frame(at) == null || frame(at).getStackSize() == (Body.isSwitchTable(body.code.get(at).getPrevious()) ? 1 : 0);
    }

    private Frame<SourceValue> frame(int at) {
        return frames[body.method.instructions.indexOf(body.code.get(at))];
    }

    private Object root(Object use) {
        while (joined.containsKey(use)) use = joined.get(use);
        return use;
    }

    private String parameterName(int slot) {
        List<LocalVariableNode> named = Objects.requireNonNullElse(body.method.localVariables, List.of());
        return named.stream().filter(variable -> variable.index == slot).map(variable -> Scala.withoutNumber(variable.name)).findFirst().orElse(null);
    }
}

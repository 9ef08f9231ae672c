package fencepost.coverage;

import static org.objectweb.asm.Opcodes.*;

import java.util.*;
import java.util.stream.IntStream;
import org.objectweb.asm.tree.*;

/** Finds the statements of a method that only log or throw, and those that only serve them. */
final class Statements {
    record Statement(int first, int last) {
        IntStream all() { return IntStream.rangeClosed(first, last); }
    }

    private final Body body;
    private final Variables variables;
    private final NavigableMap<Integer, Statement> byFirst = new TreeMap<>();
    private final BitSet logging = new BitSet(), throwing = new BitSet();

    Statements(Body body, Variables variables) {
        this.body = body;
        this.variables = variables;
        // Backwards, because a condition or a message comes before the statement that it serves.
        for (int last = body.size() - 1, first = last; last >= 0; last = first - 1) {
            for (first = last; first > 0 && !variables.hasEmptyStack(first) && !isHandler(first); ) first--;
            byFirst.put(first, new Statement(first, last));
            classify(byFirst.get(first));
        }
    }

    boolean onlyLogsOrThrows(int at) {
        return logging.get(at) || throwing.get(at);
    }

    Statement around(int at) {
        return byFirst.floorEntry(at).getValue();
    }

    boolean hasEffect(Statement statement) {
        return statement.all().anyMatch(at -> body.build.effects.has(body, at, statement.first, statement.last));
    }

    /** Returns the instruction before a `throw` and its messages, which is usually the check's jump, or -1. */
    int beforeThrow(int at) {
        for (at = around(at).first - 1; at >= 0 && logging.get(at); ) at--;
        return at;
    }

    /** Returns what stays the same when a check is moved: its kind of condition, its exception and its message. */
    String checkText(int at) {
        int before = beforeThrow(at);
        return (before < 0 ? -1 : body.code.get(before).getOpcode()) + IntStream.rangeClosed(before + 1, at).mapToObj(body.code::get)
            .map(node -> node instanceof TypeInsnNode type ? type.desc : node instanceof LdcInsnNode constant ? constant.cst
                : node instanceof InvokeDynamicInsnNode site ? List.of(site.bsmArgs) : null)
            .filter(Objects::nonNull).toList().toString();
    }

    private void classify(Statement statement) {
        int last = statement.last;
        AbstractInsnNode end = body.code.get(last);
        if (hasEffect(statement) || statement.all().anyMatch(at -> at < last && changesVariable(at))) return;
        if (end.getOpcode() == ATHROW || suppliesException(last)) {
            throwing.set(statement.first, last + 1);
        } else if (isOfLogger(end) || (end.getOpcode() == RETURN && isLoggingLambda(last))) {
            logging.set(statement.first, last + 1);
        } else if (Variables.isWrite(end) ? isOnlyForMessages(last) : end instanceof JumpInsnNode && changesNoPath(statement)) {
            logging.set(statement.first, last + 1);
        }
    }

    private boolean changesVariable(int at) {
        return Variables.isWrite(body.code.get(at)) || body.code.get(at).getOpcode() == IINC;
    }

    private boolean isHandler(int at) {
        return body.method.tryCatchBlocks.stream().anyMatch(block -> body.position(block.handler) == at);
    }

    private boolean isOfLogger(AbstractInsnNode node) {
        return body.build.effects.isOfLogger(node);
    }

    private boolean isLoggingLambda(int at) {
        return Body.isLambda(body.method) && at > 0 && isOfLogger(body.code.get(at - 1));
    }

    /** As the argument of `orElseThrow` does. */
    private boolean suppliesException(int at) {
        return body.code.get(at).getOpcode() == ARETURN && body.method.desc.endsWith("Exception;") && Body.isLambda(body.method);
    }

    private boolean isOnlyForMessages(int write) {
        // A handler that goes on after logging swallows the exception.
        if (isHandler(write)) return throwing.get(afterLogging(write + 1));
        int[] uses = usesOf(write).filter(at -> !Variables.isWrite(body.code.get(at))).toArray();
        return uses.length > 0 && IntStream.of(uses).allMatch(this::onlyLogsOrThrows);
    }

    private IntStream usesOf(int write) {
        return IntStream.range(0, body.size()).filter(at -> variables.at(at) == variables.at(write));
    }

    /** Returns whether a jump skips only logging. That includes a whole block behind `isDebugEnabled` or `assert`. */
    private boolean changesNoPath(Statement jump) {
        int next = jump.last + 1, target = body.targets(jump.last).get("");
        AbstractInsnNode condition = body.code.get(Math.max(jump.last - 1, jump.first));
        boolean isAssertion = condition instanceof FieldInsnNode field && field.name.equals("$assertionsDisabled");
        if ((isAssertion || isOfLogger(condition))
            && IntStream.range(next, target).allMatch(at -> staysWithin(at, next, target) && (isAssertion || !mayBeCheck(at, next, target))))
            logging.set(next, Math.max(next, target));
        return target >= next && afterLogging(next) == afterLogging(target);
    }

    /** Returns whether an instruction of a block throws, or ends a statement that can have no other purpose. */
    private boolean mayBeCheck(int at, int first, int end) {
        AbstractInsnNode node = body.code.get(at);
        if (around(at).last != at || Variables.isWrite(node) || isOfLogger(node)) return false;
        if (node.getOpcode() == POP || node.getOpcode() == POP2)
            return !body.build.effects.isOnOwnObject(body, at - 1, first, end - 1) || body.build.effects.mayThrow(body.code.get(at - 1));
        return !(node instanceof JumpInsnNode) && around(at).all().mapToObj(body.code::get).anyMatch(body.build.effects::mayThrow);
    }

    private boolean staysWithin(int at, int first, int end) {
        int opcode = body.code.get(at).getOpcode();
        return !body.build.effects.has(body, at, first, end - 1) && (opcode < IRETURN || opcode > RETURN)
            && body.targets(at).values().stream().allMatch(to -> (first <= to && to < end) || afterLogging(to) == afterLogging(end))
            && (!changesVariable(at) || usesOf(at).allMatch(use -> first <= use && use < end));
    }

    /** Returns the first instruction from here on that neither logs nor only jumps. */
    private int afterLogging(int at) {
        for (int steps = body.size(); steps > 0 && at < body.size(); steps--) {
            if (body.code.get(at).getOpcode() == GOTO && !logging.get(at)) at = body.targets(at).get("");
            else if (logging.get(at)) at++;
            else break;
        }
        return at;
    }
}

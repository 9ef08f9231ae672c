package fencepost.coverage;

import static org.objectweb.asm.Opcodes.*;

import java.util.*;
import java.util.stream.*;
import org.objectweb.asm.tree.*;

/**
 * Finds the copies of a line that Scala's compiler has inlined into other methods of its class or of its companion.
 * The original may never run.
 *
 * <p>A copy keeps its line number and its *operations*, which are all instructions but those that only move values.
 */
final class InlinedCopies {
    /** Consecutive instructions of one line. */
    private record Stretch(Body body, int first, int end) {
        static Stretch around(Body body, int at) {
            int first = at, end = at;
            while (first > 0 && body.lines.get(first - 1).equals(body.lines.get(at))) first--;
            while (end < body.size() && body.lines.get(end).equals(body.lines.get(at))) end++;
            return new Stretch(body, first, end);
        }

        /** The last exit is left out, because a copy need not have one. */
        List<Integer> operations() {
            return IntStream.range(first, end).filter(at -> !onlyMoves(body.code.get(at)) && !(at == end - 1 && isExit(body.code.get(at)))).boxed().toList();
        }

        Key key() {
            return new Key(body.lines.get(first), operations().stream().map(at -> isExit(body.code.get(at)) ? "exit" : body.operations.get(at)).toList());
        }
    }

    private record Key(int line, List<String> operations) { }

    private final Map<Key, List<Stretch>> stretches = new HashMap<>();
    private final Map<MethodNode, Map<AbstractInsnNode, BitSet>> probes = new HashMap<>();
    private final ClassNode type;
    private final String companion;
    /** The companion's probes are numbered after those of the class. */
    private final int ownProbes;

    InlinedCopies(Build build, ClassNode type) {
        this.type = type;
        companion = type.name.endsWith("$") ? type.name.substring(0, type.name.length() - 1) : type.name + "$";
        ownProbes = build.probes(type).count();
        Stream.of(type, build.type(companion)).filter(Scala::hasCompiled).forEach(compiled -> addStretches(build, compiled));
    }

    /** Returns a probe as a number, or as CLASS:NUMBER if it is the companion's. */
    String nameOf(int probe) {
        return probe < ownProbes ? String.valueOf(probe) : companion + ":" + (probe - ownProbes);
    }

    private void addStretches(Build build, ClassNode type) {
        for (MethodNode method : type.methods) {
            var body = new Body(build, type, method);
            for (int at = 0; at < body.size(); ) {
                Stretch stretch = Stretch.around(body, at);
                if (body.lines.get(at) > 0) stretches.computeIfAbsent(stretch.key(), _ -> new ArrayList<>()).add(stretch);
                at = stretch.end;
            }
        }
    }

    /** Returns the probes of which any one shows that a copy of this instruction has run. */
    BitSet probesOf(Body body, int at) {
        var found = new BitSet();
        Stretch own = Stretch.around(body, at);
        List<Integer> operations = own.operations();
        int earlier = (int) operations.stream().filter(operation -> operation < at).count();
        List<Stretch> alike = stretches.getOrDefault(own.key(), List.of());
        List<Stretch> direct = alike.stream().filter(stretch -> canShareCode(body, stretch.body)).toList();
        for (Stretch copy : alike) {
            // Two copies in one method, or in two lambdas, are known by their common original.
            if (!direct.contains(copy) && direct.stream().noneMatch(original -> canShareCode(original.body, copy.body))) continue;
            List<Integer> copied = copy.operations();
            // A move counts with the first one after the last operation, because branches may join before the next.
            int same = operations.contains(at) ? copied.get(earlier) : earlier == 0 ? copy.first : copied.get(earlier - 1) + 1;
            if (same == copy.body.size()) continue;
            probes.computeIfAbsent(copy.body.method, body.build.probes(copy.body.type)::of).get(copy.body.code.get(same))
                .stream().forEach(probe -> found.set(copy.body.type == type ? probe : ownProbes + probe));
        }
        return found;
    }

    /** A lambda shares a line with the method around it without being a copy. */
    private static boolean canShareCode(Body body, Body other) {
        boolean areLambdas = Body.isLambda(body.method) && Body.isLambda(other.method);
        return body.method != other.method && !areLambdas && !leadsTo(body, other.method) && !leadsTo(other, body.method);
    }

    private static boolean leadsTo(Body body, MethodNode method) {
        return body.lambdas.values().stream().anyMatch(lambda -> lambda.method == method || leadsTo(lambda, method));
    }

    private static boolean onlyMoves(AbstractInsnNode node) {
        return node instanceof VarInsnNode || (node.getOpcode() >= POP && node.getOpcode() <= SWAP) || node.getOpcode() == CHECKCAST;
    }

    private static boolean isExit(AbstractInsnNode node) {
        return node.getOpcode() == GOTO || (node.getOpcode() >= IRETURN && node.getOpcode() <= RETURN);
    }
}

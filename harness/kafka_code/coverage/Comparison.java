package fencepost.coverage;

import static org.objectweb.asm.Opcodes.*;

import fencepost.coverage.Alignment.Side;
import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.stream.Collectors;
import org.objectweb.asm.tree.*;

/**
 * Compares classes of a patch with its baseline, method by method. The input has both class paths, then the classes.
 *
 * <p>It prints a row for each part of a line that has changed: the side, the class, the method in the source, the method
 * in a stack frame, the line, and the probes of which any one shows that it has run. With "-" it need not run.
 */
public final class Comparison {
    private record Change(String method, Side side, Statements statements) { }

    private final List<Change> added = new ArrayList<>(), removed = new ArrayList<>();

    public static void main(String[] arguments) throws IOException {
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var out = new PrintWriter(System.out, false, StandardCharsets.UTF_8);
        Build patch = new Build(in.readLine()), baseline = new Build(in.readLine());
        for (String name; (name = in.readLine()) != null; ) {
            var comparison = new Comparison();
            comparison.compare(methods(patch, name), methods(baseline, name));
            comparison.print(out);
        }
        out.flush();
    }

    /** Lambdas belong to the methods that create them, and a synthetic class has only the tables of switches. */
    private static List<Body> methods(Build build, String name) {
        ClassNode type = build.type(name);
        if (type == null || (type.access & ACC_SYNTHETIC) != 0) return List.of();
        return type.methods.stream().filter(method -> method.instructions.size() > 0 && !Body.isLambda(method))
            .map(method -> new Body(build, type, method)).toList();
    }

    private void compare(List<Body> own, List<Body> others) {
        List<Body> unpaired = new ArrayList<>(), left = new ArrayList<>(others);
        for (Body body : own) {
            Body same = others.stream().filter(one -> one.method == Build.method(one.type, body.method.name, body.method.desc)).findAny().orElse(null);
            if (left.remove(same)) compare(body.method.name, body, same);
            else unpaired.add(body);
        }
        for (Body body : unpaired) { // It may have got other parameters.
            Body namesake = left.stream().filter(one -> one.method.name.equals(body.method.name)).findFirst().orElse(null);
            left.remove(namesake);
            compare(body.method.name, body, namesake);
        }
        left.forEach(body -> compare(body.method.name, null, body));
    }

    /** Either can be null. */
    private void compare(String method, Body body, Body otherBody) {
        boolean hasBoth = body != null && otherBody != null;
        if (hasBoth && body.method.desc.equals(otherBody.method.desc) && body.exactText().equals(otherBody.exactText())) return;
        Side own = body == null ? null : new Side(body), other = otherBody == null ? null : new Side(otherBody);
        if (hasBoth) Alignment.align(own, other);
        if (own != null) {
            // An overload that is new, or has another signature, takes calls that went elsewhere.
            if (hasBoth && !body.method.desc.equals(otherBody.method.desc)) own.changed.set(0);
            added.add(new Change(method, own, new Statements(body, own.variables)));
            body.lambdas.forEach((at, lambda) -> compare(method, lambda, own.partners[at] < 0 ? null : otherBody.lambdas.get(own.partners[at])));
        }
        if (other != null) {
            removed.add(new Change(method, other, new Statements(otherBody, other.variables)));
            otherBody.lambdas.forEach((at, lambda) -> {
                if (other.partners[at] < 0) compare(method, null, lambda);
            });
        }
    }

    private void print(PrintWriter out) {
        // A throw that is gone is a check that is gone, unless the patch has moved it.
        List<String> newThrows = new ArrayList<>();
        for (Change change : added) {
            throwsIn(change).forEach(at -> newThrows.add(change.statements.thrown(at)));
            print(out, "patch", change, List.of());
        }
        for (Change change : removed)
            print(out, "baseline", change, throwsIn(change).stream().filter(at -> !newThrows.remove(change.statements.thrown(at))).toList());
    }

    private static List<Integer> throwsIn(Change change) {
        Side side = change.side;
        return side.changed.stream().filter(at -> side.partners[at] < 0 && side.body.code.get(at).getOpcode() == ATHROW).boxed().toList();
    }

    private static void print(PrintWriter out, String build, Change change, List<Integer> lostThrows) {
        Body body = change.side.body;
        if (change.side.changed.isEmpty()) return;
        var generated = new Generated(body);
        Map<AbstractInsnNode, BitSet> probes = body.build.probes(body.type).of(body.method);
        Map<Integer, List<BitSet>> parts = new TreeMap<>();
        for (int changed : change.side.changed.stream().toArray()) {
            List<BitSet> ofLine = parts.computeIfAbsent(body.lines.get(changed), line -> new ArrayList<>());
            boolean isLost = lostThrows.contains(changed) && !generated.instructions.get(changed);
            if (change.statements.onlyLogsOrThrows(changed) && !isLost) continue;
            // The compiler's own code, such as that of a switch over strings, counts with the statement before it.
            int at = generated.instructions.previousClearBit(changed);
            if (at < 0 || (at < changed && change.statements.onlyLogsOrThrows(at))) continue;
            BitSet any = new BitSet();
            generated.copiesOf(body.code.get(at)).forEach(copy -> any.or(probes.get(copy)));
            if (ofLine.stream().anyMatch(part -> implies(part, any))) continue;
            ofLine.removeIf(part -> implies(any, part));
            ofLine.add(any);
        }
        parts.forEach((line, ofLine) -> {
            String place = String.join("\t", build, body.type.name, change.method, body.method.name, line.toString());
            if (ofLine.isEmpty()) out.println(place + "\t-");
            for (BitSet part : ofLine) out.println(place + "\t" + part.stream().mapToObj(String::valueOf).collect(Collectors.joining(" ")));
        });
    }

    /** Returns whether the code with the second probes has run whenever that with the first has. */
    private static boolean implies(BitSet probes, BitSet others) {
        return probes.stream().allMatch(others::get);
    }
}

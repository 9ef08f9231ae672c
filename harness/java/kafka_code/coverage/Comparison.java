package fencepost.coverage;

import static org.objectweb.asm.Opcodes.*;

import fencepost.coverage.Alignment.Side;
import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.function.BiPredicate;
import java.util.regex.Pattern;
import java.util.stream.*;
import org.objectweb.asm.tree.*;

/**
 * Compares classes of a patch with its baseline, method by method. The input has both class paths, then the classes.
 *
 * <p>It prints a row for each part of a line that has changed: the side, the class, the method in the source, the method
 * in a stack frame, the line, and the probes of which any one shows that it has run. With "-" it need not run.
 * A changed initialiser has a further row for each field, with the probes of its readers, and then its name. A line that
 * syncs a file, or decides whether that happens, has a further row with "sync".
 */
public final class Comparison {
    /** `isForMessage`: it is a lambda of a statement that only logs or throws. `checks` must run in any case. */
    private record Change(String method, Side side, Statements statements, boolean isForMessage, BitSet checks) {
        Change(Side side, boolean isForMessage) {
            this(side.body.sourceName(), side, new Statements(side.body, side.variables), isForMessage, new BitSet());
        }

        void requireEntry() {
            side.changed.set(0);
            checks.set(0);
        }

        boolean onlyLogsOrThrows(int at) {
            return isForMessage || statements.onlyLogsOrThrows(at);
        }

        /** A lambda that may throw can be a check, wherever its result goes. */
        boolean createsForMessage(int at) {
            return onlyLogsOrThrows(at) && !side.body.build.effects.mayThrow(side.body.code.get(at));
        }
    }

    private static final Pattern SYNC = Pattern.compile(".*(Channel|MappedByteBuffer)\\.force|java/io/FileDescriptor\\.sync"
        + "|.*/Utils\\.(flush\\w+|atomicMoveWithFallback)|.*/(FileRecords|LogSegment|LocalLog|UnifiedLog)\\.flush\\w*");

    /** A new method is a removed one under another name if they have the same signature, and are more similar than this. */
    private static final double RENAMED_SIMILARITY = 0.8;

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
            .filter(method -> !method.name.equals("$deserializeLambda$"))
            .map(method -> new Body(build, type, method)).toList();
    }

    private void compare(List<Body> own, List<Body> others) {
        List<Body> unpaired = new ArrayList<>(own), left = new ArrayList<>(others);
        BiPredicate<Body, Body> sameName = (body, other) -> body.sourceName().equals(other.sourceName());
        BiPredicate<Body, Body> sameSignature = (body, other) -> body.method.desc.equals(other.method.desc);
        compareMostSimilar(unpaired, left, sameName.and(sameSignature));
        compareMostSimilar(unpaired, left, sameName); // It has got other parameters.
        compareMostSimilar(unpaired, left, sameSignature.and((body, other) -> similarity(body, other) > RENAMED_SIMILARITY));
        unpaired.forEach(body -> compare(body, null, false, false));
        left.forEach(body -> compare(null, body, false, false));
    }

    /** Takes the pairs that fit out of both lists, and compares them. */
    private void compareMostSimilar(List<Body> own, List<Body> others, BiPredicate<Body, Body> fits) {
        record Pair(Body body, Body other, double similarity) { }
        List<Pair> pairs = own.stream()
            .flatMap(body -> others.stream().filter(other -> fits.test(body, other)).map(other -> new Pair(body, other, similarity(body, other))))
            .sorted(Comparator.comparingDouble(pair -> -pair.similarity)).toList();
        for (Pair pair : pairs) {
            if (!own.contains(pair.body) || !others.remove(pair.other)) continue;
            own.remove(pair.body);
            compare(pair.body, pair.other, false, false);
        }
    }

    /** Returns the share of the longer method's instructions that the other has too, in any order. */
    private static double similarity(Body body, Body other) {
        List<String> left = new LinkedList<>(other.texts);
        body.texts.forEach(left::remove);
        return (other.size() - left.size()) / (double) Math.max(body.size(), other.size());
    }

    /** Either body can be null. */
    private void compare(Body body, Body otherBody, boolean isForMessage, boolean wasForMessage) {
        boolean hasBoth = body != null && otherBody != null;
        boolean isRenamed = hasBoth && !Body.isLambda(body.method) && !body.sourceName().equals(otherBody.sourceName());
        if (hasBoth && !isRenamed && body.method.desc.equals(otherBody.method.desc) && body.exactText().equals(otherBody.exactText())) return;
        Side own = body == null ? null : new Side(body), other = otherBody == null ? null : new Side(otherBody);
        if (hasBoth) Alignment.align(own, other);
        Change now = own == null ? null : new Change(own, isForMessage);
        Change before = other == null ? null : new Change(other, wasForMessage);
        if (hasBoth) requireGuards(now, before);
        if (isRenamed) List.of(now, before).forEach(Change::requireEntry); // It may override another method than before.
        if (own != null) {
            // An overload that is new, or has another signature, takes calls that went elsewhere.
            if (hasBoth && !body.method.desc.equals(otherBody.method.desc)) own.changed.set(0);
            added.add(now);
            body.lambdas.forEach((at, lambda) -> {
                int partner = own.partners[at];
                compare(lambda, partner < 0 ? null : otherBody.lambdas.get(partner),
                    now.createsForMessage(at), partner >= 0 && before.createsForMessage(partner));
            });
        }
        if (other != null) {
            removed.add(before);
            otherBody.lambdas.forEach((at, lambda) -> {
                if (other.partners[at] < 0) compare(null, lambda, false, before.createsForMessage(at));
            });
        }
    }

    /** A changed jump must run if it skips a call with which the baseline did more than log, or which may throw. */
    private static void requireGuards(Change now, Change before) {
        Body body = now.side.body;
        now.side.changed.stream().filter(at -> body.code.get(at) instanceof JumpInsnNode).forEach(jump -> {
            if (IntStream.range(jump + 1, body.targets(jump).get("")).anyMatch(at -> {
                int partner = now.side.partners[at];
                return partner >= 0 && body.code.get(at) instanceof MethodInsnNode call
                    && (!before.onlyLogsOrThrows(partner) || body.build.effects.mayThrow(call));
            })) now.checks.set(jump);
        });
    }

    private void print(PrintWriter out) {
        // A throw that is gone is a check that is gone, unless the patch has moved it.
        Map<Change, List<Integer>> newThrows = new IdentityHashMap<>();
        added.forEach(change -> newThrows.put(change, new ArrayList<>(throwsIn(change))));
        for (Change change : removed)
            for (int at : throwsIn(change))
                if (!takeMoved(change, at, newThrows)) change.checks.set(at);
        Set<String> rows = new LinkedHashSet<>(); // Each inlined copy of a method leads to the same lambdas.
        added.forEach(change -> addRows(rows, "patch", change));
        removed.forEach(change -> addRows(rows, "baseline", change));
        rows.forEach(out::println);
    }

    /** A check has moved if its condition has left too, and the same check is new in a method that takes its place. */
    private boolean takeMoved(Change from, int at, Map<Change, List<Integer>> newThrows) {
        int condition = from.statements.beforeThrow(at);
        if (condition >= 0 && !from.side.changed.get(condition)) return false;
        for (Change to : added) {
            if (!takesPlace(to.method, from.method)) continue;
            for (Integer other : newThrows.get(to))
                if (to.statements.checkText(other).equals(from.statements.checkText(at))) return newThrows.get(to).remove(other);
        }
        return false;
    }

    /** It is the same method, or was extracted from it, or has it inlined, or is now called in its stead. */
    private boolean takesPlace(String method, String old) {
        Set<String> callers = changedCallers(added, method), oldCallers = changedCallers(removed, old);
        callers.add(method);
        oldCallers.add(old);
        return !Collections.disjoint(callers, oldCallers);
    }

    private static Set<String> changedCallers(List<Change> changes, String method) {
        return changes.stream().filter(change -> change.side.changed.stream().anyMatch(at -> change.side.body.code.get(at) instanceof MethodInsnNode call
            && call.owner.equals(change.side.body.type.name) && Body.sourceName(change.side.body.type, call.name).equals(method))).map(Change::method).collect(Collectors.toCollection(HashSet::new));
    }

    private static List<Integer> throwsIn(Change change) {
        Side side = change.side;
        return side.changed.stream().filter(at -> side.partners[at] < 0 && side.body.code.get(at).getOpcode() == ATHROW).boxed().toList();
    }

    private static void addRows(Set<String> rows, String build, Change change) {
        Body body = change.side.body;
        if (change.side.changed.isEmpty()) return;
        var generated = new Generated(body);
        InlinedCopies copies = body.build.inlinedCopies(body.type);
        Map<AbstractInsnNode, BitSet> probes = body.build.probes(body.type).of(body.method);
        Map<Integer, List<BitSet>> parts = new TreeMap<>();
        Map<String, Integer> fields = new TreeMap<>();
        for (int changed : change.side.changed.stream().toArray()) {
            List<BitSet> ofLine = parts.computeIfAbsent(body.lines.get(changed), _ -> new ArrayList<>());
            boolean isCheck = change.checks.get(changed) && !generated.instructions.get(changed);
            if (change.onlyLogsOrThrows(changed) && !isCheck) continue;
            // The compiler's own code, such as that of a switch over strings, counts with the statement before it.
            int at = generated.instructions.previousClearBit(changed);
            if (at < 0 || (at < changed && change.onlyLogsOrThrows(at))) continue;
            if (body.isInitialiser())
                Readers.fieldsSetBy(body, change.statements, at).forEach(field -> fields.putIfAbsent(field, body.lines.get(changed)));
            BitSet any = copies.probesOf(body, at);
            generated.copiesOf(body.code.get(at)).forEach(copy -> any.or(probes.get(copy)));
            if (ofLine.stream().anyMatch(part -> implies(part, any))) continue;
            ofLine.removeIf(part -> implies(any, part));
            ofLine.add(any);
        }
        String method = String.join("\t", build, body.type.name, change.method, body.method.name);
        parts.forEach((line, ofLine) -> {
            String place = method + "\t" + line;
            if (ofLine.isEmpty()) rows.add(place + "\t-");
            for (BitSet part : ofLine) rows.add(place + "\t" + part.stream().mapToObj(copies::nameOf).collect(Collectors.joining(" ")));
        });
        change.side.changed.stream().filter(at -> concernsSync(body, at)).map(body.lines::get).distinct()
            .forEach(line -> rows.add(method + "\t" + line + "\tsync"));
        fields.forEach((field, line) -> {
            Set<String> reads = Readers.probesOf(body.build, body.type, field);
            if (!reads.isEmpty()) rows.add(String.join("\t", method, line.toString(), String.join(" ", reads), field));
        });
    }

    /** Returns whether an instruction is in the line of a sync, or in that of a jump over one. */
    private static boolean concernsSync(Body body, int changed) {
        return IntStream.range(0, body.size()).filter(at -> body.lines.get(at).equals(body.lines.get(changed)))
            .flatMap(at -> IntStream.range(at, Math.max(at + 1, body.targets(at).getOrDefault("", 0))))
            .anyMatch(at -> body.code.get(at) instanceof MethodInsnNode call && SYNC.matcher(call.owner + "." + call.name).matches());
    }

    /** Returns whether the code with the second probes has run whenever that with the first has. */
    private static boolean implies(BitSet probes, BitSet others) {
        return probes.stream().allMatch(others::get);
    }
}

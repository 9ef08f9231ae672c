package fencepost.coverage;

import static org.objectweb.asm.Opcodes.*;

import java.util.*;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.objectweb.asm.Handle;
import org.objectweb.asm.Type;
import org.objectweb.asm.tree.*;

/**
 * Tells whether code may change an object that it has not created itself, and whether it may throw on purpose.
 *
 * <p>A method that the build has is read. Any other has an effect, unless it is listed here as OWNER.NAME.
 */
final class Effects {
    private static final String CONTAINER =
        "(java/util/(\\w*(List|Set|Map|Collection|Queue|Deque)|StringJoiner)|java/lang/StringBuilder)";
    private static final String THROWABLE = "java/[\\w/]+(Exception|Error|Throwable)";
    private static final Pattern HARMLESS = Pattern.compile(String.join("|",
        ".*\\.(toString|hashCode|equals|getClass|compareTo)",
        "\\[.*\\.clone",
        "com/typesafe/scalalogging/Logger\\.underlying",
        "scala/(runtime/BoxesRunTime\\..*|Tuple\\d+\\._\\d.*)",
        "scala/(Option|Some|collection/((im)?mutable/)?\\w*(Buffer|Iterable(Once)?Ops|Iterable|List|Map|Seq|Set))"
            + "\\.(contains|getOrElse|isDefined|isEmpty|keySet|keys|length|map|mkString|nonEmpty|size|values)",
        "java/lang/(Boolean|Byte|Character|Double|Enum|Float|Integer|Long|Math|Number|Short)\\..*",
        "java/lang/String\\.(?!getChars).*",
        "java/lang/(Class\\.get(Simple)?Name|System\\.(currentTimeMillis|nanoTime|lineSeparator))",
        THROWABLE + "\\.get(Message|Cause)",
        "java/time/.*",
        "java/util/(Comparator|Objects|Optional\\w*|UUID)\\..*",
        "java/util/(Arrays\\.(asList|copyOf|deepToString|stream)|Collections\\.(empty|singleton|unmodifiable|max|min)\\w*)",
        "java/util/(Iterator\\.hasNext|Map\\$Entry\\.get(Key|Value)|function/Function\\.identity)",
        "java/util/concurrent/(TimeUnit\\.to\\w+|atomic/\\w+\\.get)",
        "java/util/stream/(Collectors\\.(?!toCollection)\\w+|\\w*Stream\\.(of|range|rangeClosed))",
        "(" + CONTAINER + "|java/lang/Iterable|java/util/concurrent/Concurrent\\w*Map|org/apache/kafka/timeline/TimelineHash(Map|Set))"
            + "\\.(contains\\w*|copyOf|entrySet|first|forEach|get|getOrDefault|indexOf|isEmpty|iterator|keySet|last|length|of|peek"
            + "|size|stream|values)",
        "org/apache/kafka/common/(protocol/Errors\\.exception|utils/Time\\.(milliseconds|nanoseconds))"));
    /** These change only the object on which they are called. */
    private static final Pattern CHANGES_RECEIVER = Pattern.compile(String.join("|",
        CONTAINER + "\\.(?!toArray|getChars).*",
        "java/util/(Iterator\\.next|stream/\\w*Stream\\..*)",
        "(java/lang/(Object|Record)|" + THROWABLE + ")\\.<init>"));
    private static final Pattern CHECKING = Pattern.compile("java/util/(Objects\\.(requireNonNull|check\\w+)|Optional\\w*\\.(orElseThrow|get\\w*))");

    /** The methods of the trait that Kafka's Scala classes log with, as NAME(PARAMETERS)RESULT. */
    private static final Pattern OF_LOGGING = Pattern.compile("(trace|debug|info|warn|error|fatal)\\((Lscala/Function0;)+\\)V"
        + "|(is(Trace|Debug)Enabled|logger|msgWithLogIdent)\\(.*");

    /** A method, with whether each of its arguments is the caller's own. */
    private record Call(MethodNode method, List<Boolean> own) { }

    private record Callee(String owner, MethodNode method) { }

    private final Build build;
    private final Map<Call, Boolean> changing = new HashMap<>();
    private final Map<MethodNode, Boolean> throwing = new HashMap<>();
    private final Map<MethodNode, Origins> origins = new HashMap<>();

    Effects(Build build) {
        this.build = build;
    }

    /** Returns whether an instruction may change an object other than those created from `first` to `last`. */
    boolean has(Body body, int at, int first, int last) {
        return has(body.code.get(at), operands(body, at, first, last));
    }

    /** Returns whether a call is on an object that is created from `first` to `last`. */
    boolean isOnOwnObject(Body body, int at, int first, int last) {
        return body.code.get(at) instanceof MethodInsnNode call && call.getOpcode() != INVOKESTATIC && operands(body, at, first, last).getFirst();
    }

    /** Returns whether an instruction calls a logger. */
    boolean isOfLogger(AbstractInsnNode node) {
        return node instanceof MethodInsnNode && isOfLogger(target(node));
    }

    private boolean isOfLogger(Handle target) {
        return target.getOwner().equals("org/slf4j/Logger")
            || (OF_LOGGING.matcher(target.getName() + target.getDesc()).matches() && build.inherits(target.getOwner(), "kafka/utils/Logging"));
    }

    private boolean isHarmless(Handle target) {
        return isOfLogger(target) || isListed(HARMLESS, target.getOwner(), target);
    }

    /** Returns whether an instruction can reach a `throw`, or one of the JDK's checks. */
    boolean mayThrow(AbstractInsnNode node) {
        Handle target = target(node);
        if (target == null) return node.getOpcode() == ATHROW;
        Callee callee = callee(target);
        if (callee.method == null || isHarmless(target)) return isListed(CHECKING, callee.owner, target);
        if (throwing.putIfAbsent(callee.method, true) == null) // Recursion counts.
            throwing.put(callee.method, Arrays.stream(callee.method.instructions.toArray()).anyMatch(this::mayThrow));
        return throwing.get(callee.method);
    }

    private List<Boolean> operands(Body body, int at, int first, int last) {
        Predicate<AbstractInsnNode> isInside = node -> first <= body.position(node) && body.position(node) <= last;
        return originsIn(body.type.name, body.method).ownOperands(body.code.get(at), isInside, List.of());
    }

    private Origins originsIn(String owner, MethodNode method) {
        return origins.computeIfAbsent(method, _ -> new Origins(owner, method));
    }

    private boolean has(AbstractInsnNode node, List<Boolean> own) {
        int opcode = node.getOpcode();
        Handle target = target(node);
        if (target == null) return opcode == PUTSTATIC || (Origins.isStore(node) && !own.getFirst());
        List<Boolean> arguments = new ArrayList<>(own);
        if (target.getTag() == H_NEWINVOKESPECIAL) arguments.addFirst(true);
        Type[] types = Type.getArgumentTypes(target.getDesc());
        int receivers = target.getTag() == H_INVOKESTATIC ? 0 : 1;
        while (arguments.size() < receivers + types.length) arguments.add(false); // Whoever calls a lambda gives the rest.
        Callee callee = callee(target);
        boolean isHarmless = isHarmless(target);
        if (!isHarmless && callee.method != null) return ofBody(callee, arguments);
        for (int index = 0; index < types.length; index++) // It may call a function, which was examined only if it was created here.
            if (types[index].getDescriptor().matches("Ljava/(util/function/.*|lang/Runnable;)|Lscala/Function\\d+;") && !arguments.get(receivers + index)) return true;
        return !isHarmless && !isListed(HARMLESS, callee.owner, target)
            && !(receivers == 1 && arguments.getFirst() && isListed(CHANGES_RECEIVER, callee.owner, target));
    }

    private boolean ofBody(Callee callee, List<Boolean> arguments) {
        var call = new Call(callee.method, arguments);
        if (changing.putIfAbsent(call, true) == null) { // Recursion counts as an effect.
            Origins values = originsIn(callee.owner, callee.method);
            changing.put(call, Arrays.stream(callee.method.instructions.toArray())
                .anyMatch(node -> has(node, values.ownOperands(node, _ -> true, arguments))));
        }
        return changing.get(call);
    }

    private static boolean isListed(Pattern list, String owner, Handle target) {
        return list.matcher(owner + "." + target.getName()).matches();
    }

    /** Returns the method that an instruction calls or makes a lambda of, or null. */
    private static Handle target(AbstractInsnNode node) {
        if (node instanceof MethodInsnNode call)
            return new Handle(call.getOpcode() == INVOKESTATIC ? H_INVOKESTATIC : H_INVOKEVIRTUAL, call.owner, call.name, call.desc, call.itf);
        return Origins.isLambda(node) ? (Handle) ((InvokeDynamicInsnNode) node).bsmArgs[1] : null;
    }

    /** Without code in the build, the owner is the first superclass that the build lacks. */
    private Callee callee(Handle target) {
        String owner = target.getOwner();
        for (ClassNode type; (type = build.type(owner)) != null; owner = type.superName) {
            MethodNode method = Build.method(type, target.getName(), target.getDesc());
            if (method != null) return new Callee(owner, method.instructions.size() > 0 ? method : null);
        }
        return new Callee(owner, null);
    }
}

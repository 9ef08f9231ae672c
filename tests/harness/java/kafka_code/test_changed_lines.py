"""The comparison of two builds, and the agent that shows what has run, on small classes that are written here."""

import subprocess
from pathlib import Path

import pytest
from suite.prerequisites import providing

from fencepost.harness.java.distributions import java_command
from fencepost.harness.java.kafka_code.class_files import build_of
from fencepost.harness.java.kafka_code.coverage.changes import ChangedCode, changes_of, check_exclusions
from fencepost.harness.java.kafka_code.coverage.hits import Accounts, Hits, Place
from fencepost.harness.java.kafka_code.coverage.tools import agent_option, tools_class_path
from fencepost.harness.java.programs import compile_java
from fencepost.histories.errors import InputError

needs_java = pytest.mark.needs("java", "maven")
#: By method, its lines. Those with - are only in the baseline, and those with + only in the patch. A ! must run.
METHODS = {
    "movedLines": ["+", "+", " return a + b;"],
    "newLineBreak": ["-return a + b;", "+return a", "+    + b;"],
    "constant": ["-!return a + 100000;", "+!return a + 100001;"],
    "text": ['-!return "one".length();', '+!return "two".length();'],
    "otherParameter": [" if (a > 0) {", "-!return a;", "+!return b;", " }", " return 0;"],
    "otherVariable": [" int x = a, y = b;", " if (a > 0) {", "-!x = 1;", "+!y = 1;", " }", " return x - y;"],
    "newVariable": ["+!int z = list.size();", " int x = a;", " if (x > 0) return x;", " return b;"],
    "breakForContinue": [
        *(" for (int x : list) {", "-!if (x == a) continue;", "+!if (x == a) break;", " b++;", " }"),
        "?return b;",
    ],
    "widerBlock": ["?if (a > 0) {", " b++;", "-}", "?b *= 2;", "+}", "?return b;"],
    "lambdaBody": [" list.removeIf(x ->", "-!x > 1);", "+!x > 2);", " return 0;"],
    "newCapture": [
        *("?list.removeIf(x -> {", "?if (x == a) return true;", "+!if (x == b) return true;", " total++;"),
        *(" return false; });", " return 0;"),
    ],
    "otherCapture": ["?list.removeIf(x -> {", "-!return x == a;", "+!return x == b && x != a;", " });", " return 0;"],
    "newLambda": ["+!list.removeIf(x -> x == 7);", " list.removeIf(x ->", " x == 8);", " return 0;"],
    "enumCase": [
        "?switch (Kind.values()[a]) {",
        "-case ONE:",
        "+case TWO:",
        "+!return 1;",
        "-return 1;",
        " }",
        "?return 0;",
    ],
    "stringCase": [
        '-!switch ("" + a) {',
        '+!switch ("" + a) {',
        '-case "1":',
        '+case "2":',
        "?return 1;",
        " }",
        " return 0;",
    ],
    "otherCatch": [
        " try {",
        "?return list.get(a);",
        "-!} catch (Error e) {",
        "+!} catch (Exception e) {",
        " return 0;",
        " }",
    ],
    "logMessage": ['-log.info("one {}", a);', '+log.info("two {} {}", a > 0 ? "x" : "y", list.size());', " return 0;"],
    "logBlock": [
        *("+if (log.isDebugEnabled()) {", "+var text = new StringBuilder();", "+for (int x : list) text.append(x);"),
        *("+log.info(text.toString());", "+}", " return 0;"),
    ],
    "logBranch": [" if (a > 0) {", " b++;", "+} else {", '+log.info("none");', " }", " return b;"],
    "logWithEffect": ['+!log.info("{}", list.remove(0));', " return 0;"],
    "logWithOwnEffect": ['+!log.info("{}", next());', " return 0;"],
    "effectInLogBlock": ["+!if (log.isDebugEnabled())", "+!total++;", " return 0;"],
    "throwMessage": [
        *(" if (a > 0) {", '-throw new Error("one");', '+String why = "two " + a;', "+log.info(why);"),
        *("+throw new Error(why);", " }", " return 0;"),
    ],
    "newCheck": ["+!if (a > 0)", "+throw new IllegalStateException();", " return 0;"],
    "lostCheck": ["-!if (a > 0)", "-!throw new IllegalArgumentException();", " return 0;"],
    "checkBecomesLog": [" if (a > 0)", '-!throw new Error("same");', '+log.info("same");', " return 0;"],
    "sameCheckElsewhere": ["+!if (a > 0)", '+throw new Error("same");', " return 0;"],
    "lostBesideSameCheck": ["-!if (a > 0)", '-!throw new Error("same");', " return 0;"],
    "extractedCheck": ["-!if (a > 0)", '-throw new Error("moved");', "+!checkOfPatch(a);", " return 0;"],
    "guardedCheck": ["+!if (log.isDebugEnabled())", " refuse(a);", " return 0;"],
    "guardedResult": ["+!if (log.isDebugEnabled()) {", " int x = checked(a);", ' log.info("", x);', "+}", " return 0;"],
    "unguardedCheck": ["-!if (log.isDebugEnabled())", " refuse(a);", " return 0;"],
    "newGuardedCheck": ["+!if (log.isDebugEnabled())", "+!checked(a);", " return 0;"],
    "guardedLog": ["+if (log.isDebugEnabled())", ' log.info("{}", list.size());', " return 0;"],
    "logAdvances": [" var all = list.iterator();", '+!log.info("{}", all.next());', " return all.next();"],
    "logCallsUnknown": ['+!log.info("{}", new java.util.Scanner(System.in).nextInt());', " return 0;"],
    "logRemovesThroughIterator": [
        *("+!if (log.isDebugEnabled())", "+!for (var all = list.iterator(); all.hasNext(); all.remove())"),
        *('+!log.info("{}", all.next());', " return 0;"),
    ],
    "logLambda": ['+log.info("{}", list.stream().map(x ->', "+x + 1).toList());", " return 0;"],
    "logLambdaWithEffect": ['+!log.info("{}", list.stream().map(x ->', "+!total++).toList());", " return 0;"],
    "logLambdaWithCheck": ['+log.info("{}", list.stream().map(x ->', "+!checked(x)).toList());", " return 0;"],
    "logFillsOwnList": [
        *("+if (log.isDebugEnabled()) {", "+var own = new java.util.ArrayList<Integer>();"),
        *("+for (int x : list) own.add(x);", "+list.forEach(x -> own.add(x));", '+log.info("", own);', "+}"),
        " return 0;",
    ],
    "logFillsOuterList": [
        *(" var own = new java.util.ArrayList<Integer>();", "+!if (log.isDebugEnabled())", "+!own.add(a);"),
        " return own.size();",
    ],
    "logFillsAlias": ["+!if (log.isDebugEnabled()) {", "+!var own = list;", "+!own.add(a);", "+}", " return 0;"],
    "removedCall": [" if (a > 0) {", "-!total++;", " b++;", " }", " return b;"],
    # These are also run.
    "halfLine": ["-?return a > 0 ? 1 : 2;", "+!return a > 0 ? 1 : 3;"],
    "endsInException": [
        " try {",
        "-?refuse(1);",
        "+!refuse(2);",
        "+!total++;",
        " } catch (Error e) {",
        " }",
        " return 0;",
    ],
    "inFinally": [" try {", " return list.size();", " } finally {", "-?total = 1;", "+!total = 2;", " }"],
}
CLASS = """package org.apache.kafka;
public class Sample {
    static int total;
    static org.slf4j.Logger log;
    static final java.util.List<Integer> list = new java.util.ArrayList<>(%(sign)d);
    static final String UNREAD = "".repeat(%(sign)d), PART = "".repeat(%(sign)d), WHOLE = PART.trim();
    static int whole() { return WHOLE.length(); }
    static int checked(int a) { refuse(a); return a; }
    %(helper)s
    static int next() { return total++; }
    static void refuse(int code) { throw new Error() { public Throwable fillInStackTrace() { return this; } }; }
    public static void main(String[] arguments) throws Exception {
        halfLine(1, 0); endsInException(0, 0); inFinally(0, 0);
        var found = Class.forName("fencepost.coverage.Agent").getMethod("collect").invoke(null);
        ((java.util.Map<?, ?>) found).forEach((name, value) -> System.out.println(name + " " + value));
    }"""
OTHERS = {
    "Logger": "package org.slf4j; public interface Logger { void info(String s, Object... o); "
    "boolean isDebugEnabled(); }",
    "Kind": "package org.apache.kafka; enum Kind { ONE, TWO }",
    "Reader": "package org.apache.kafka; class Reader { int read() { return Sample.UNREAD.length(); } }",
}


def compiled(folder, sign):
    """Return one side's build, and by method its lines that must run, and those that may have to."""
    helper = 'static void checkOfPatch(int a) { if (a > 0) throw new Error("moved"); }' if sign == "+" else ""
    lines, marked = (CLASS % {"sign": ord(sign), "helper": helper}).splitlines(), {}
    for name, body in METHODS.items():
        lines.append(f"static int {name}(int a, int b) {{")
        marked[name] = {"!": set(), "?": set()}
        for line in (one.removeprefix(sign) for one in body if one[0] in (sign, " ", "?")):
            lines.append(line.lstrip("!?"))
            marked[name].get(line[:1], set()).add(len(lines))
        lines.append("}")
    folder.mkdir()
    for name, source in {"Sample": "\n".join([*lines, "}"]), **OTHERS}.items():
        (folder / f"{name}.java").write_text(source)
    compile_java(sorted(folder.glob("*.java")), ".", folder)
    return build_of(folder.name, [folder], None), marked


@pytest.fixture(scope="module")
def builds(tmp_path_factory):
    with providing("kafka"):
        tools_class_path()
    folder = tmp_path_factory.mktemp("builds")
    return compiled(folder / "patch", "+"), compiled(folder / "baseline", "-")


@needs_java
@pytest.mark.parametrize("method", METHODS)
def test_the_comparison_finds_the_lines_that_must_run(builds, method):
    changes = [one for one in changes_of(builds[0][0], builds[1][0]) if one.method == method]
    assert bool(changes) == (method not in ("movedLines", "newLineBreak"))
    for is_removed, (_, marked) in enumerate(builds):
        lines = {one.place.line for one in changes if one.is_removed == is_removed and one.probes is not None}
        assert lines - marked[method]["?"] == marked[method]["!"]
    if method == "widerBlock":
        assert any(one.probes for one in changes)


@needs_java
def test_the_agent_shows_which_changes_ran(builds):
    (patch, marked), (baseline, _) = builds
    name, class_path = "org/apache/kafka/Sample", f"{tools_class_path()}:{patch.entries[0]}"
    command = java_command(class_path, name.replace("/", "."), options=[agent_option([name])])
    printed = dict(line.split(" ", 1) for line in subprocess.check_output(command, text=True).splitlines())
    collected = {kind: dict([printed[kind].strip("{}").split("=")]) for kind in ("probes", "initialProbes")}
    frames = [frame.split(", ") for frame in printed["frames"].strip("[]").split("], [")]
    accounts, hits = Accounts(), Hits()
    accounts.current = hits
    accounts.book(collected | {"frames": [(owner, method, int(line)) for owner, method, line in frames]})
    changes = [one for one in changes_of(patch, baseline) if one.probes and not one.is_removed]
    assert {(one.method, one.place.line) for one in changes if one.has_run(hits)} == {
        ("endsInException", min(marked["endsInException"]["!"])),
        ("inFinally", *marked["inFinally"]["!"]),
    }
    assert {one.method for one in changes if one.has_run(accounts.with_initialisers(Hits()))} == {"<clinit>"}
    reads = [one for one in changes_of(patch, baseline) if one.elsewhere and not one.is_removed]
    have_run = {one.name.partition("a read of ")[2]: one.has_run(accounts.with_initialisers(hits)) for one in reads}
    assert have_run == {"list)": True, "UNREAD)": False, "PART)": False}


@needs_java
@pytest.mark.parametrize("pattern", ["NoSuchClass", "Sample.constant:12", "Sample.noSuchMethod", "Kind.constant", ""])
def test_an_exclusion_that_names_nothing_is_refused(builds, pattern):
    with pytest.raises(InputError, match=r"\A--exclude-class \S+: matches no class or method.*\Z"):
        check_exclusions(["Sample.constant", pattern], builds[0][0], builds[1][0])


@needs_java
def test_an_exclusion_may_name_unchanged_code(builds):
    check_exclusions(["Kind", "org.apache.*", "Reader.read"], builds[0][0], builds[1][0])


@needs_java
def test_a_cast_to_object_is_no_change(tmp_path):
    """JDK 21 adds one to each arm of a generic switch. No other JDK writes it, so another cast is edited."""
    source = "package org.apache.kafka; class Cast { Object of(Object one) { return %s one; } }"
    for name, cast in (("patch", "(Number)"), ("baseline", "")):
        (tmp_path / "Cast.java").write_text(source % cast)
        compile_java([tmp_path / "Cast.java"], ".", tmp_path / name)
    baseline, file = build_of("baseline", [tmp_path / "baseline"], None), tmp_path / "patch/org/apache/kafka/Cast.class"
    assert changes_of(build_of("patch", [tmp_path / "patch"], None), baseline)
    file.write_bytes(file.read_bytes().replace(b"java/lang/Number", b"java/lang/Object"))
    assert not changes_of(build_of("patch", [tmp_path / "patch"], None), baseline)


@needs_java
def test_a_damaged_class_gets_one_line(builds, tmp_path):
    (file := tmp_path / "org/apache/kafka/Sample.class").parent.mkdir(parents=True)
    file.write_bytes(Path(builds[0][0].entries[0], "org/apache/kafka/Sample.class").read_bytes()[:300])
    with pytest.raises(InputError, match=r"\Acannot compare cut with baseline: \S+/Sample.class cannot be read.*\Z"):
        changes_of(build_of("cut", [tmp_path], None), builds[1][0])


def test_what_only_an_extra_run_has_run_does_not_count():
    accounts = Accounts()
    accounts.book({"probes": {"A": "02"}, "initialProbes": {"A": "01"}, "frames": [["A", "run", 7]]})
    unused = accounts.with_initialisers(Hits())
    assert (unused.probes, unused.interrupted) == ({}, set())
    assert accounts.with_initialisers(Hits({"A": 4})).probes == {"A": 5}


@pytest.mark.parametrize(
    ("pattern", "is_excluded"),
    [
        *((one, True) for one in ("Outer", "a.b.Outer", "a.*", "Outer$Inner", "Outer.Inner", "Outer.updateMetrics")),
        *((one, True) for one in ("a.b.Outer.update*", "Outer$Inner.updateMetrics")),
        *((one, False) for one in ("Outer.other", "Other.updateMetrics", "*Metrics", "updateMetrics", "b.*")),
    ],
)
def test_an_exclusion_names_a_class_or_a_method(pattern, is_excluded):
    change = ChangedCode("", Place("a/b/Outer$Inner", "lambda$0", 1), "updateMetrics", is_removed=False, probes=1)
    assert change.is_excluded([pattern]) == is_excluded

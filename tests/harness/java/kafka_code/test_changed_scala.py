"""The comparison of two builds in Scala, on a small class that is compiled with the options of Kafka's releases."""

import subprocess
from pathlib import Path

import pytest
from suite.prerequisites import providing

from fencepost.harness.java.cache import cached
from fencepost.harness.java.distributions import java_command, kafka_artifacts
from fencepost.harness.java.kafka_code.class_files import build_of, jars_of
from fencepost.harness.java.kafka_code.coverage.changes import changes_of
from fencepost.harness.java.kafka_code.coverage.hits import Hits
from fencepost.harness.java.kafka_code.coverage.tools import agent_option, tools_class_path
from fencepost.harness.java.programs import run_build_tool

pytestmark = pytest.mark.needs("java", "maven")
RELEASE, SCALA = "4.3.0", "2.13.18"
#: Lines with - are only in the baseline, and those with + only in the patch.
#: With ! a line must run, and `main` runs it. With # it must run, and some of it does not.
SOURCE = """
 package kafka
-case class Pair(one: Int)
+case class Pair(one: Int, var other: Int = 0)
 object Sample {
+!def sum(list: List[Int]): Int = list.sum
   def main(arguments: Array[String]): Unit = {
     val sample = new Sample
     sample.equality("a"); sample.lambdas(List(1)); sample.firstCaller(); sample.local(1); sample.callsRenamed(1)
     sample.oneLine(Nil); sample.total(List(1)); sample.callsHalf()
     val found = Class.forName("fencepost.coverage.Agent").getMethod("collect").invoke(null)
     println(found.asInstanceOf[java.util.Map[String, Any]].get("probes"))
   }
 }
 class Sample extends kafka.utils.Logging {
   var count = 0
   def next(): Int = { count += 1; count }
   def total(list: List[Int]): Int =
-    0
+!   Sample.sum(list)
   def equality(text: String): Unit = {
-    if (text == null) count += 1
+!   if (text == loggerName.take(0) + "a") count += 1
   }
   def lambdas(list: List[Int]): Unit = {
+!   list.foreach(x => count += x)
     next()
     list.filter(_ > 5).foreach { x =>
-      count += x
+#     count -= x
     }
   }
   def oneLine(list: List[Int]): Unit = {
+#   next(); list.foreach(_ => next())
   }
   def messages(list: List[Int], name: Option[String]): Unit = {
-    debug(s"one $count")
+    debug(s"two ${list.mkString(",")} ${name.getOrElse("none")} ${list.size}")
+    if (isTraceEnabled) trace(s"three $count")
+#   debug(s"four ${next()}")
   }
   private def inlined(action: Int => Int): Int = {
-    count += 2
+!   count += 3
     action(count)
   }
   def firstCaller(): Int = inlined(_ + 1)
   def secondCaller(): Int = inlined(_ + 2)
   private def half(action: Int => Int): Int = {
-    action(count)
+#   action(if (count < 0) next() else count)
   }
   def callsHalf(): Int = half(_ + 1)
   def local(a: Int): Int = {
+!   def step(b: Int): Int = { count += b; count * a }
+!   step(a)
     a
   }
   def renumbered(a: Int): Int = {
     def step(b: Int): Int = if (b > a) next() else next() + b
     step(1) + step(2)
   }
-  def formerName(a: Int): Int = {
+  def laterName(a: Int): Int = {
?!   next()
     if (a > 5) count += 7
     count
   }
-  def callsRenamed(a: Int): Int = formerName(a)
+! def callsRenamed(a: Int): Int = laterName(a)
 }
"""


def compiler() -> str:
    def fetch(folder: Path) -> None:
        options = f"-Dartifact=org.scala-lang:scala-compiler:{SCALA}", f"-DoutputDirectory={folder}"
        run_build_tool(["mvn", "-B", "--strict-checksums", "dependency:copy", *options], "Scala cannot be fetched")

    with providing("kafka"):
        return f"{cached('scala-compiler', SCALA, fetch)}/*:{kafka_artifacts(RELEASE)}/*"


def lines_of(sign: str) -> list[str]:
    return [line[1:] for line in SOURCE.splitlines()[1:] if line[0] in (sign, " ", "?")]


def compiled(folder: Path, sign: str):
    (folder / "Sample.scala").write_text("\n".join(line.lstrip("!#") for line in lines_of(sign)))
    options = "-usejavacp", "-opt:l:inline", "-opt-inline-from:kafka.**", "-release", "17", "-d", str(folder)
    subprocess.run(java_command(compiler(), "scala.tools.nsc.Main", *options, f"{folder}/Sample.scala"), check=True)
    return build_of(folder.name, [folder], RELEASE)


def test_scala_lines_must_run_unless_they_only_log_or_the_compiler_wrote_them(tmp_path_factory):
    patch, baseline = (compiled(tmp_path_factory.mktemp("scala"), sign) for sign in "+-")
    changes = [one for one in changes_of(patch, baseline) if one.probes is not None and not one.is_removed]
    of_pair = {one.method for one in changes if "Pair" in one.place.class_name}
    assert of_pair == {"<init>", "$lessinit$greater$default$2", "apply$default$2", "other", "other_$eq"}
    changes = [one for one in changes if "Pair" not in one.place.class_name]
    agent = agent_option(["kafka/Sample", "kafka/Sample$"])
    command = java_command(f"{tools_class_path()}:{jars_of(patch)}", "kafka.Sample", options=[agent])
    printed = subprocess.check_output(command, text=True).splitlines()[-1].strip("{}")
    hits = Hits.from_data(dict(one.split("=") for one in printed.split(", ")))
    marks = dict.fromkeys((one.place.line for one in changes), "!")
    marks |= {one.place.line: "#" for one in changes if not one.has_run(hits)}
    assert marks == {number: line[0] for number, line in enumerate(lines_of("+"), 1) if line[0] in "!#"}

"""Terraform for Amazon MSK, and the expressions that are evaluated."""

from pathlib import Path

import pytest
from advising.cluster_forms import TERRAFORM, has_note, open_input, read, refusal, summary, writer

from fencepost.harness.options.cluster_files.syntax.hcl import Evaluator, NotKnown, parse_hcl

VARIABLE, REST = TERRAFORM.split("locals", 1)
INFO = "  configuration_info {\n    arn = aws_msk_configuration.bus.arn\n  }\n"
MODULE = """\
module "bus" {
  source                     = "terraform-aws-modules/msk-kafka-cluster/aws"
  kafka_version              = "3.6.0"
  number_of_broker_nodes     = 3
  broker_node_client_subnets = data.aws_subnets.all.ids
  configuration_server_properties = { "unclean.leader.election.enable" = false, "min.insync.replicas" = 1 }
}
resource "kafka_topic" "each" {
  for_each           = { audit = 2, views = 1 }
  name               = each.key
  replication_factor = each.value
  config             = { "min.insync.replicas" = "1" }
}
"""


@pytest.fixture
def write(tmp_path):
    return writer(tmp_path)


def test_a_cluster_with_its_configuration_and_the_services_defaults(write):
    asked = read(write(TERRAFORM))
    assert (summary(asked), asked.release) == (("3 controllers, 6 brokers", "3/2/4"), "3.9")
    assert (len(set(asked.spec.shape.racks)), asked.spec.properties["unclean.leader.election.enable"]) == (3, "true")
    assert asked.spec.sources["min.insync.replicas"].endswith("line 12")


def test_variables_come_from_the_folder_and_from_given_values(write, tmp_path):
    write(VARIABLE, "variables.tf")
    main = write(f"locals{REST}", "main.tf")
    assert summary(read(main))[1] == summary(read(tmp_path))[1] == "3/2/4"
    write("zones = 2\n", "terraform.tfvars")
    assert summary(read(main))[1] == "2/1/4"
    assert summary(read(main, write("zones = 3", "live.tfvars")))[1] == "3/2/4"


def test_a_configuration_that_the_cluster_does_not_name_has_no_effect(write):
    asked = read(write(TERRAFORM.replace(INFO, "").replace("3.9.x.kraft", "3.9.x")))
    assert (summary(asked), has_note(asked, "has no effect")) == (("3 ZooKeeper servers, 6 brokers", "3/2/3"), True)


def test_topics_in_other_files_count_unless_the_folder_has_another_cluster(write):
    main, (other, resource, topics) = write(TERRAFORM, "main.tf"), MODULE.partition("resource")
    write(resource + topics, "topics.tf")
    assert [(topic.name, topic.replicas) for topic in read(main).topics] == [("audit", 2), ("views", 1)]
    write(other, "other.tf")
    assert not read(main).topics


@pytest.mark.parametrize(("revision", "is_noted"), [("1", True), ("aws_msk_configuration.bus.latest_revision", False)])
def test_a_fixed_revision_may_be_an_older_configuration(write, revision, is_noted):
    asked = read(write(TERRAFORM.replace("bus.arn\n", f"bus.arn\n    revision = {revision}\n")))
    assert has_note(asked, "use latest_revision") == is_noted


def test_unknown_subnets_give_the_weaker_case(write):
    asked = read(write(TERRAFORM.replace("aws_subnet.private[*].id", "var.subnets")))
    assert (len(set(asked.spec.shape.racks)), "2 zones are a guess" in open_input(asked)) == (2, True)


def test_a_module_and_topics(write):
    asked = read(write(MODULE))
    assert summary(asked) == ("3 ZooKeeper servers, 3 brokers", "3/1/3")
    assert asked.spec.properties["unclean.leader.election.enable"] == "false"
    assert [(topic.name, topic.replicas) for topic in asked.topics] == [("audit", 2), ("views", 1)]


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("nodes = 6", "nodes = var.size", "line 19: number_of_broker_nodes needs var.size"),
        ("nodes = 6", 'nodes = "six"', "must be a whole number"),
        ("local.minimum}", "data.a.b}", "server_properties needs data.a.b"),
        ("var.zones > 2 ? var.zones - 1 : 1", "local.minimum", "server_properties needs"),
        ("aws_msk_configuration.bus.arn", "var.arn", "configuration is not in these files"),
        ("nodes = 6", "nodes = = 6", "line 19: not valid HCL"),
        ("aws_msk_cluster", "aws_msk_serverless_cluster", "without a provisioned aws_msk_cluster"),
        ("locals", f"{MODULE}locals", "a second MSK cluster"),
    ],
    ids=range(8),
)
def test_what_the_files_do_not_decide_is_refused(write, old, new, words):
    assert words in refusal("--cluster-file", write(TERRAFORM.replace(old, new)))


def evaluated(expression: str, folder: Path) -> object:
    evaluator = Evaluator({"var": {"n": 3, "m": {"a.b": 1}}}, folder)
    return evaluator.value(parse_hcl(f"x = {expression}", "f").attributes["x"])


@pytest.mark.parametrize(
    ("expression", "value"),
    [
        ('"a=${var.n * 2}\\nb"', "a=6\nb"),
        ('var.m["a.b"]', 1),
        ("length([a.b, c.d])", 2),
        ("!(var.n == 3)", False),
        ('join(",", [for k, v in var.m : format("%s=%s", k, v)])', "a.b=1"),
        ("min(var.n, 2) % 2", 0),
        ('lookup(merge(var.m, { c = 4 }), "c", 0)', 4),
        ('templatefile("t", { size = var.n })', "n=3\n"),
        ("length([for n in range(5) : n if n >= 2 && true])", 3),
        ("[7, 8].1", 8),
        ("-var.n", -3),
    ],
)
def test_expressions(write, tmp_path, expression, value):
    write("n=${size}\n", "t")
    assert evaluated(expression, tmp_path) == value


@pytest.mark.parametrize("expression", ["1 / 0", "uuid()", 'file("none")', '"%{ if true }a%{ endif }"', "range(1e9)"])
def test_expressions_without_a_value(tmp_path, expression):
    with pytest.raises(NotKnown):
        evaluated(expression, tmp_path)


def test_files_of_variables_win_in_terraforms_order(write, tmp_path):
    main = write(TERRAFORM, "main.tf")
    named = write('{"zones": 3}', "test.tfvars.json")
    for name, text, replicas in (
        ("a_override.tf", 'variable "zones" {\n  default = 2\n}\n', "2/1/4"),
        ("terraform.tfvars", "zones = 3", "3/2/4"),
        ("terraform.tfvars.json", '{"zones": 2}', "2/1/4"),
        ("a.auto.tfvars.json", '{"zones": "3"}', "3/2/4"),
        ("b.auto.tfvars", "zones = 2", "2/1/4"),
    ):
        write(text, name)
        assert summary(read(main))[1] == summary(read(tmp_path))[1] == replicas, name
    assert summary(read(main, named))[1] == "3/2/4"


@pytest.mark.parametrize(
    ("name", "text", "words"),
    [
        ("terraform.tfvars.json", '{"zones":', "line 1: not valid JSON"),
        ("terraform.tfvars.json", "[2]", "one JSON object"),
        ("override.tf.json", "{}", "blocks in JSON are not read"),
    ],
)
def test_a_file_that_terraform_loads_is_never_skipped(write, name, text, words):
    write(text, name)
    assert words in refusal("--cluster-file", write(TERRAFORM, "main.tf"))


@pytest.mark.parametrize(
    "expression",
    [
        'length(toset(["a", "a"]))',
        "values({ b = 2, a = 1 })[0]",
        "[for key, one in { b = 2, a = 1 } : one][0]",
        "lookup({ 3 = 1 }, var.zones, 2)",
        "try({ a = 2 }.b, [2][1], 1)",
        'coalesce(null, "", 1, 2)',
        "floor(var.zones / 2)",
    ],
)
def test_functions_work_as_in_terraform(write, expression):
    assert summary(read(write(TERRAFORM.replace("var.zones > 2 ? var.zones - 1 : 1", expression))))[1] == "3/1/4"


@pytest.mark.parametrize("hidden", ["var.unset", "data.a.b", "aws_subnet.private[0].id", "var.typed.minimum"])
def test_try_does_not_replace_a_value_that_the_files_do_not_show(write, hidden):
    typed = 'variable "typed" {\n  type = object({ minimum = optional(number, 1) })\n  default = {}\n}\n'
    text = typed + TERRAFORM.replace("var.zones > 2 ? var.zones - 1 : 1", f"try({hidden}, 2)")
    assert "which the files do not give" in refusal("--cluster-file", write(text))

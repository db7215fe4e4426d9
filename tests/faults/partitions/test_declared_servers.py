"""A line `servers A, B` replaces the inference, and an error asks for it where that is doubtful."""

import pytest

from dsmc import load
from dsmc.checker.api import check
from dsmc.frontend.compile import compile_job, program_of
from dsmc.frontend.lower.servers import find_cap_topology
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text
from tests.support.spec_files import list_diagnostics

STANDBY = """message Subscribe
message Entry
role Shard[2] {
  on Subscribe { reply Entry }
}
role Standby {
  var copied: bool = false
  on start { send Subscribe to Shard.1 }
  on Entry { copied := true }
}
"""
PARTITION = "faults { partition servers at most 1 }\n"
REPLICATED = "eventually replicated { Standby.copied }\n"
DOUBTFUL = STANDBY + PARTITION + REPLICATED
MAJORITY = """history h: register<bool>
message Get
message Got(value: bool)
message Set
role Shard[2] { var value: bool; on Get { reply Got(value) }; on Set { value := true } }
role Standby { on start { send Set to Shard.1 } }
role Client { on start { begin h.read; send Get to Shard.1 }; on Got(value) { end h.read -> value } }
guarantee available(h, majority)
"""


def name_nodes(path):
    (job,) = load(path)
    return find_cap_topology(program_of(job)).name_nodes()


def test_a_named_server_is_cut_off(spec):
    (job,) = load(spec(DOUBTFUL + "servers Shard, Standby"))
    assert check(job).result("replicated").word == "violated"


def test_a_role_that_is_not_named_is_a_client_or_a_bystander(spec):
    nodes = name_nodes(spec(DOUBTFUL + "role Idle {}\nrole Spare[2] {}\nservers Standby, Spare"))
    assert nodes.servers == ("Standby", "Spare.1", "Spare.2")
    assert (nodes.clients, nodes.bystanders) == (("Shard.1", "Shard.2"), ("Idle",))


def test_an_imported_line_leaves_the_roles_of_the_importer_inferred(spec, tmp_path):
    (tmp_path / "lib.dsm").write_text(STANDBY + "servers Shard, Standby\n")
    importer = """import "lib.dsm"
    role Cache { var full: bool = false; action fill { full := true } }
    invariant either_way { Cache.full or not Cache.full }
    """
    imported = ("Shard.1", "Shard.2", "Standby")
    assert name_nodes(spec(importer)).servers == (*imported, "Cache")
    assert name_nodes(spec(importer + "servers Shard")).servers == imported


def test_an_unknown_role_is_an_error(run_dsmc, spec):
    result = run_dsmc("check", spec(STANDBY + "servers Shard, Stanby"))
    assert result.exit_code == 2
    assert "did you mean `Standby`" in result.output


def test_servers_is_still_a_name(spec):
    text = """
    var servers: 0..2 = 0
    action grow when servers < 2 {
      servers += 1
    }
    grows: servers == 2 leads to servers > 1
    """
    (job,) = load(spec(text))
    assert check(job).result("grows").word == "holds"
    (job,) = load(spec("var x: bool\nservers: x leads to x"))
    assert check(job).result("servers").word == "holds"


def test_the_formatter_spaces_the_line(run_dsmc, spec):
    path = spec(STANDBY + "servers   Shard ,Standby\n")
    assert run_dsmc("fmt", path).exit_code == 0
    assert path.read_text().endswith("\nservers Shard, Standby\n")


@pytest.mark.parametrize(
    ("command", "text"),
    [
        ("check", DOUBTFUL),
        ("check", STANDBY + PARTITION + "invariant served { Standby.copied implies Shard.1.up }"),
        ("cap", STANDBY + "served: not Standby.copied leads to Standby.copied"),
        ("check", MAJORITY),
    ],
    ids=["liveness", "invariant", "cap", "majority"],
)
def test_a_role_without_operations_is_not_taken_for_a_client(run_dsmc, spec, command, text):
    result = run_dsmc(command, spec(text))
    assert result.exit_code == 2
    assert "error[D893]" in result.output
    assert "write `servers Shard, Standby`" in result.output
    assert "write `servers Shard`" in result.output


@pytest.mark.parametrize(
    "text",
    [
        DOUBTFUL + "servers Shard",
        STANDBY + REPLICATED + "faults { partition at most 1 }",
        DOUBTFUL.replace("at most 1", "at most 0"),
        "history h: register<bool>\nguarantee linearizable(h)\n"
        + DOUBTFUL.replace("{ send", "{ begin h.read; send"),
    ],
    ids=["declared", "any split", "no partition", "records an operation"],
)
def test_the_servers_are_asked_for_only_where_they_matter(spec, text):
    assert compile_job(*load(spec(text)))


def test_the_reference_interpreter_agrees():
    with open_text(DOUBTFUL + "servers Shard, Standby") as sample:
        outcome = compare(sample, 5000)
    assert not outcome.skipped
    assert not outcome.differences


@pytest.mark.parametrize("roles", ["{Shard, Standby}", "(Shard, Standby)", "= [Shard]"])
def test_brackets_around_the_roles_get_a_hint(spec, roles):
    (problem,) = list_diagnostics(spec(f"{STANDBY}servers {roles}\n"))
    assert "`servers A, B`" in problem.help

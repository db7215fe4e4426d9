"""A line `servers A, B` replaces the inference, and a warning asks for it where that is doubtful."""

import pytest

from dsmc import load
from dsmc.checker.api import check
from dsmc.frontend.compile import program_of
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


def name_nodes(path):
    (job,) = load(path)
    return find_cap_topology(program_of(job)).name_nodes()


def list_codes(path):
    (job,) = load(path)
    return [warning.code for warning in check(job).warnings]


def test_a_named_server_is_cut_off(spec):
    (job,) = load(spec(DOUBTFUL + "servers Shard, Standby"))
    assert check(job).result("replicated").word == "violated"


def test_a_role_that_is_not_named_is_a_client_or_a_bystander(spec):
    nodes = name_nodes(spec(DOUBTFUL + "role Idle {}\nrole Spare[2] {}\nservers Standby, Spare"))
    assert nodes.servers == ("Standby", "Spare.1", "Spare.2")
    assert (nodes.clients, nodes.bystanders) == (("Shard.1", "Shard.2"), ("Idle",))


@pytest.mark.parametrize("prefix", ["", "lib."])
def test_an_imported_line_leaves_the_roles_of_the_importer_inferred(spec, tmp_path, prefix):
    (tmp_path / "lib.dsm").write_text(STANDBY + "servers Shard, Standby\n")
    importer = f"""import "lib.dsm" {"as lib" if prefix else ""}
    role Cache {{ var full: bool = false; action fill {{ full := true }} }}
    invariant either_way {{ Cache.full or not Cache.full }}
    """
    imported = (f"{prefix}Shard.1", f"{prefix}Shard.2", f"{prefix}Standby")
    assert name_nodes(spec(importer)).servers == (*imported, "Cache")
    assert name_nodes(spec(importer + f"servers {prefix}Shard")).servers == imported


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


def test_the_warning_changes_no_exit_code(run_dsmc, spec):
    result = run_dsmc("check", spec(DOUBTFUL), "--strict")
    assert result.exit_code == 0
    assert "warning[D893]" in result.output
    assert "declare `servers Shard, Standby`" in result.output


@pytest.mark.parametrize(
    "text",
    [
        DOUBTFUL + "servers Shard",
        STANDBY + REPLICATED + "faults { partition at most 1 }",
        DOUBTFUL.replace("Shard[2]", "Shard[1]"),
        STANDBY + PARTITION + "invariant up { Shard.1.up }",
        "history h: register<bool>\n" + DOUBTFUL.replace("{ send", "{ begin h.read; send"),
    ],
    ids=["declared", "any split", "one server", "state is unread", "records an operation"],
)
def test_no_warning_without_doubt(spec, text):
    assert "D893" not in list_codes(spec(text))


@pytest.mark.parametrize(
    "prop",
    [
        "fun has_copy(): bool = Standby.copied\neventually replicated { has_copy() }",
        "quiescent replicated { forall s in Standby: s.copied }",
    ],
)
def test_any_reading_of_the_state_is_warned_of(spec, prop):
    assert list_codes(spec(STANDBY + PARTITION + prop)).count("D893") == 1


def test_the_reference_interpreter_agrees():
    with open_text(DOUBTFUL + "servers Shard, Standby") as sample:
        outcome = compare(sample, 5000)
    assert not outcome.skipped
    assert not outcome.differences


@pytest.mark.parametrize("roles", ["{Shard, Standby}", "(Shard, Standby)", "= [Shard]"])
def test_brackets_around_the_roles_get_a_hint(spec, roles):
    (problem,) = list_diagnostics(spec(f"{STANDBY}servers {roles}\n"))
    assert "`servers A, B`" in problem.help

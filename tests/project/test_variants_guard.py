"""Only `frontend.variants.derive` gives a checked program other faults, properties or messages."""

import ast
from pathlib import Path

import pytest

import dsmc

SOURCE = Path(dsmc.__file__).parent
#: The code that may edit a program, because it does not check variants of a job.
EXEMPT = {
    "frontend/": "builds and lowers programs",
    "ir/protocol.py": "defines them",
    "checker/plan/": "approximates one program, and `Ledger.transfer` says which verdicts carry over",
    "log/": "relaxes a program to match logs",
}
#: The fields of a `Program` that only `derive` may set. A `System` has `properties` too.
FIELDS = {"faults", "promises", "messages", "unselected", "properties"}
SHARED = {"properties", "messages"}
SELECTORS = {"select_properties", "executable"}


def list_breaches(text):
    """Return the lines that edit a checked program."""
    tree = ast.parse(text)
    programs = set()
    for node in ast.walk(tree):
        if isinstance(node, ast.arg) and node.annotation:
            programs |= {node.arg} if "Program" in ast.unparse(node.annotation) else set()
        elif isinstance(node, ast.Assign) and is_program(node.value, programs):
            programs.update(map(ast.unparse, node.targets))
    calls = (node for node in ast.walk(tree) if isinstance(node, ast.Call))
    return sorted({call.lineno for call in calls if is_edit(call, programs)})


def name_function(call):
    return ast.unparse(call.func).rpartition(".")[2]


def is_program(node, programs):
    if isinstance(node, ast.Call):
        if name_function(node) == "replace" and node.args:
            return is_program(node.args[0], programs)
        return name_function(node) in ("unchosen", "program_of")
    return ast.unparse(node) in programs or ast.unparse(node).endswith("program")


def is_edit(call, programs):
    if name_function(call) in SELECTORS:
        return True
    fields = FIELDS.intersection(keyword.arg for keyword in call.keywords)
    if name_function(call) != "replace" or not (fields and call.args):
        return False
    if ast.unparse(call.args[0]).endswith(("configuration", "failure")):  # faults as text
        return False
    return bool(fields - SHARED) or is_program(call.args[0], programs)


@pytest.mark.parametrize(
    "breach",
    [
        "replace(whatever, faults=())",
        "replace(self._base, promises=(promise,))",
        "replace(self._program, properties=())",
        "replace(unchosen(job), properties=kept)",
        "bare = program_of(job); replace(bare, messages=messages)",
        "def strip(p: Program): return replace(replace(p, alike=2), properties=())",
        "variant.program.select_properties(names)",
    ],
)
def test_a_planted_breach_is_found(breach):
    assert list_breaches(f"replace(system, properties=())\n{breach}") == [2]


def test_no_analysis_edits_a_checked_program():
    found, examined = [], 0
    for path in SOURCE.rglob("*.py"):
        name, text = path.relative_to(SOURCE).as_posix(), path.read_text()
        words = (*(f"{field}=" for field in FIELDS), *SELECTORS)
        if not name.startswith(tuple(EXEMPT)) and any(word in text for word in words):
            examined += 1
            found += [f"{name}:{line}" for line in list_breaches(text)]
    assert examined
    assert found == []

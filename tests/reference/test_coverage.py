"""The interpreter gives a meaning to everything in the grammar, and owes nothing to dsmc's translation."""

import ast as python
import re
from importlib import resources
from pathlib import Path

import pytest

from dsmc.base.frozen import Node
from dsmc.frontend.syntax import ast
from dsmc.ir import faults as fault_table
from dsmc.ir.ops import WRITTEN, Form
from tests.reference import dispatch, expressions, faults, properties

pytestmark = pytest.mark.quick

MODULES = [
    python.parse(path.read_text(encoding="utf-8"))
    for path in sorted(Path(__file__).parent.glob("*.py"))
    if not path.name.startswith("test_")
]
PARTS = [part for module in MODULES for part in python.walk(module)]
GRAMMAR = (resources.files("dsmc.frontend.syntax") / "grammar.lark").read_text(encoding="utf-8")
CLASSES = {
    name: value
    for name, value in vars(ast).items()
    if isinstance(value, type) and issubclass(value, Node) and value.__module__ == ast.__name__
}


def list_classes(*unions):
    """Return the classes of unions of the syntax tree. A spec with a `Broken` part does not run."""
    return {CLASSES[name] for union in unions for name in re.findall(r"\w+", union)} - {ast.Broken}


def list_words(rule):
    """Return the alternatives of a rule of the grammar that keeps its words."""
    body = re.search(rf"^!{rule}:(.*(?:\n\s+\|.*)*)", GRAMMAR, re.MULTILINE)[1]
    terminals = dict(re.findall(r'^([A-Z_]+): "(.*)"$', GRAMMAR, re.MULTILINE))
    terminals |= {"NEVER": "never", "STUCK": "stuck"}  # the lexer makes them from names
    parts = (re.findall(r'"([^"]+)"|\b([A-Z_]+)\b', choice) for choice in body.split("|"))
    return {
        " ".join(word or terminals.get(name, "") for word, name in one).strip() for one in parts
    } - {""}


def test_every_construct_has_a_function():
    declarations = list_classes(ast.Declaration, ast.RoleMember, ast.ModelItem)
    declarations |= {one for one in CLASSES.values() if issubclass(one, tuple(declarations))}
    assert declarations | {ast.Callback, ast.Side, ast.Shared, ast.Hide, ast.Joint} == set(
        dispatch.DECLARATIONS
    )
    assert list_classes(ast.Statement) == set(dispatch.STATEMENTS)
    elsewhere = {ast.Temporal, ast.Alternatives}  # in `liveness` and `patterns`
    assert list_classes(ast.Expr) - elsewhere == set(dispatch.EXPRESSIONS)
    assert list_classes(ast.Type) <= set(dispatch.TYPES)
    assert list_classes(ast.ScenarioStep) == set(dispatch.SCENARIO_STEPS)


def test_every_fault_and_modifier_has_a_meaning():
    assert set(fault_table.FAULTS) == set(dispatch.FAULTS)
    assert {word for form in fault_table.FAULTS.values() for word in form.words} == set(
        faults.MODIFIERS
    )


def test_every_operator_has_a_function():
    tables = {
        Form.INFIX: {*expressions.OPERATORS, "and", "or", "implies", ".."},
        Form.FUNCTION: expressions.METHODS,
        Form.METHOD: expressions.METHODS,
        Form.MEMBER: expressions.MEMBERS,
    }
    assert [word for form, word in WRITTEN if word not in tables.get(form, [word])] == []
    assert (
        list_words("compare_op") | list_words("sum_op") | list_words("product_op")
        <= tables[Form.INFIX]
    )
    assert list_words("formula_kind") == set(properties.FORMULAS)


#: Rules whose words are names, or belong to `expect` lines, which the interpreter does not check.
NAMES = {"ident", "word", "first_word", "expect_word"}
#: Words that a function takes as the remaining case, or that the parser turns into a flag.
IMPLIED = {
    "storage": {"var", "volatile"},
    "quantifier": {"choose"},
    "assign_op": {"-="},
    "lock_mode": {"shared"},
    "impossible": {"impossible"},
    "truth": {"true", "false"},
    "detector_kind": {"eventually"},
}


@pytest.mark.parametrize(
    "rule", sorted(set(re.findall(r"^!(\w+):", GRAMMAR, re.MULTILINE)) - NAMES)
)
def test_every_keyword_is_told_apart(rule):
    texts = {part.value for part in PARTS if isinstance(part, python.Constant)}
    assert list_words(rule) - IMPLIED.get(rule, set()) - texts == set()


#: Fields that only label output, that components or mutations set, or that state expectations.
#: The interpreter checks no stricter readings, so it has none to excuse. It works out by itself which
#: quantifiers cover both sides of `leads to`.
UNREAD = {
    "Count": {"is_lowered"},
    "Assumption": {"description"},
    "Describe": {"library"},
    "Procedure": {"is_hidden", "is_callback", "is_handler", "is_hook"},
    "Variable": {"is_hidden"},
    "Timer": {"is_hidden"},
    "LeadsTo": {"shared_foralls"},
    "Expect": {"words", "budgets"},
    "Setting": {"words"},
    "Guarantee": {"excuses"},
    "NoAnomaly": {"excuses"},
}


def test_every_field_of_the_syntax_tree_is_read():
    read = {part.attr for part in PARTS if isinstance(part, python.Attribute)}
    read |= {part.value for part in PARTS if isinstance(part, python.Constant)}
    matched = {
        (part.cls.attr, field)
        for part in PARTS
        if isinstance(part, python.MatchClass) and getattr(part.cls, "attr", None) in CLASSES
        for field in CLASSES[part.cls.attr]._fields[: len(part.patterns)]
    }
    unread = [
        f"{name}.{field}"
        for name, node in CLASSES.items()
        for field in node._fields
        if field not in read and (name, field) not in matched and field not in UNREAD.get(name, ())
    ]
    assert unread == []


#: import-linter sees only the package `dsmc`, so this contract is a test.
ALLOWED = (
    "dsmc.base.frozen",
    "dsmc.base.source",
    "dsmc.frontend.syntax.ast",
    "dsmc.frontend.syntax.parser",
    "dsmc.ir.ops",
    "dsmc.ir.faults",
    "dsmc.histories",
    "tests.reference",
    # Brute-force definitions, which use no observer.
    "tests.support.definitions.operations",
    "tests.support.definitions.outcomes",
    "tests.support.definitions.readiness",
    "tests.support.definitions.recovery",
)
#: These follow the histories of dsmc's own searches.
FORBIDDEN = "dsmc.histories.observing"


def test_the_interpreter_imports_only_the_parser_the_tables_and_the_history_checkers():
    imported = {
        f"{getattr(part, 'module', None) or ''}.{alias.name}.".lstrip(".")
        for part in PARTS
        if isinstance(part, python.Import | python.ImportFrom)
        for alias in part.names
    }
    own = {name for name in imported if name.startswith(("dsmc.", "tests.", "bench."))}
    allowed = tuple(f"{name}." for name in ALLOWED)
    assert {
        name for name in own if not name.startswith(allowed) or name.startswith(FORBIDDEN)
    } == set()
    assert not any(part.level for part in PARTS if isinstance(part, python.ImportFrom))

"""Runs every import that dsmc puts off, so that a broken one fails even if no test reaches it.

It imports nothing from the tests, since it also runs as a script against a wheel.
"""

import re
from pathlib import Path

import dsmc
from dsmc.cli import main
from dsmc.frontend.lower import PASSES
from dsmc.frontend.lower.optional import OptionalPass

_INDENTED_IMPORT = re.compile(r"^ +(from dsmc[\w.]* import (?:\([^)]*\)|.*))$", re.MULTILINE)


def list_lazy_imports():
    """Return the import statements inside functions and conditions."""
    statements = set()
    for path in Path(dsmc.__file__).parent.rglob("*.py"):
        statements.update(_INDENTED_IMPORT.findall(path.read_text("utf-8")))
    return sorted(statements)


def run_lazy_imports(statements):
    """Run the statements, and load each command and each optional pass."""
    for statement in statements:
        try:
            exec(statement, {})
        except ModuleNotFoundError as error:
            if error.name != "ray":  # it is optional, and the newest Python may lack it
                raise
    for name, command in main.commands.items():
        assert command.name == name
    for lowering in PASSES:
        if isinstance(lowering, OptionalPass):
            assert callable(lowering.load())


if __name__ == "__main__":
    run_lazy_imports(list_lazy_imports())

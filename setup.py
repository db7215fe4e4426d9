"""Adds the parse tables, the examples, the manual and the changelog to the wheel.

The rest is in pyproject.toml.
"""

import shutil
import sys
from pathlib import Path

from setuptools import setup
from setuptools.command.build_py import build_py

SOURCE = Path(__file__).resolve().parent


class BuildWithShippedFiles(build_py):
    """An editable install needs no copies, and gets its parse tables in the checkout."""

    def run(self) -> None:
        """Build the package and add those files to it."""
        super().run()
        if self.editable_mode:
            build_parse_tables(SOURCE)
            return

        build_parse_tables(Path(self.build_lib))
        shipped = Path(self.build_lib, "dsmc/cli/shipped")
        for folder in ("specs", "models"):
            self.copy_tree(folder, str(shipped / folder))
        design_notes = shutil.ignore_patterns("design")
        shutil.copytree("docs", shipped / "docs", ignore=design_notes, dirs_exist_ok=True)
        self.copy_file("CHANGELOG.md", str(shipped))


def build_parse_tables(root: Path) -> None:
    """Write the parse tables into the package `dsmc` in a folder. This needs no library but Lark."""
    sys.path.insert(0, str(SOURCE))
    from dsmc.frontend.syntax import parser, tables  # noqa: PLC0415 - needs the path above

    tables.ship_tables(parser.read_grammar(), parser.LARK_OPTIONS, root / "dsmc/frontend/syntax")


setup(cmdclass={"build_py": BuildWithShippedFiles})

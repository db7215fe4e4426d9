"""Adds the examples, the manual and the changelog to the wheel. The rest is in pyproject.toml."""

from pathlib import Path

from setuptools import setup
from setuptools.command.build_py import build_py


class BuildWithShippedFiles(build_py):
    """An editable install needs no copy: it reads these folders from the checkout."""

    def run(self) -> None:
        """Build the package and copy those files into it."""
        super().run()
        if not self.editable_mode:
            shipped = Path(self.build_lib, "dsmc/cli/shipped")
            for folder in ("specs", "models", "docs"):
                self.copy_tree(folder, str(shipped / folder))
            self.copy_file("CHANGELOG.md", str(shipped))


setup(cmdclass={"build_py": BuildWithShippedFiles})

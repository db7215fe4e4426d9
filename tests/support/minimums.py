"""Print pip constraints that select the lowest declared version of every dependency."""

import tomllib
from pathlib import Path

PYPROJECT = Path(__file__).parents[2] / "pyproject.toml"


def list_minimums():
    """Return `name==version` for each requirement that has a lower bound."""
    settings = tomllib.loads(PYPROJECT.read_text(encoding="utf-8"))
    project = settings["project"]
    groups = [project["dependencies"], *project["optional-dependencies"].values()]
    groups.append(settings["build-system"]["requires"])
    bounds = {text.split(";")[0].split(",")[0] for group in groups for text in group}
    return sorted(bound.replace(">=", "==") for bound in bounds if ">=" in bound)


if __name__ == "__main__":
    print(*list_minimums(), sep="\n")  # noqa: T201

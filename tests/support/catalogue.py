"""Generate the READMEs of specs/ and models/ from specs/groups.toml. `make docs` writes them."""

from dsmc.cli.shipped_examples import find_file, read_groups, summarise
from dsmc.frontend.typecheck.models import ExpectProperty
from tests.support.common import ROOT, jobs_of

_SPECS = """# Specs

Each file describes a protocol and its properties. The file of the same name in [models/](../models) lists
instances and their expected verdicts, and [docs/specs.md](../docs/specs.md) has each bug and its fix.

Start with [forgetful_commit](forgetful_commit.dsm), which fits on one screen. Then read the five specs of the
[guide](../docs/guide.md), and then the one below that is closest to your design.

```sh
dsmc check specs/forgetful_commit.dsm --faults "restart Coordinator at most 1"
```
"""
_MODELS = """# Models

A model is one finite instance of a [spec](../specs), with its constants, faults and expected verdicts.
`dsmc test` runs models as [regression tests](../docs/ci.md). Those in **bold** expect a violation.

Start with [atomic_commit](guide/atomic_commit.dsm):

```sh
dsmc test models/guide/atomic_commit.dsm                # compare every model with its expectations
dsmc check models/guide/atomic_commit.dsm --model bug   # show one counterexample
```
"""


def list_models(name):
    def mark(job):
        outcomes = (e.word for e in job.expectations if isinstance(e, ExpectProperty))
        return f"**`{job.name}`**" if "violated" in outcomes else f"`{job.name}`"

    return ", ".join(map(mark, jobs_of(find_file("models", name))))


def render_page(folder, introduction, column, describe):
    lines = [introduction, "`make docs` generates this page."]
    for heading, names in read_groups().items():
        lines += ["", f"## {heading}", "", f"| File | {column} |", "|---|---|"]
        for name in names:
            link = find_file(folder, name).relative_to(ROOT / folder).as_posix()
            lines.append(f"| [{name}]({link}) | {describe(name)} |")
    return "\n".join(lines) + "\n"


def render_pages():
    return {
        ROOT / "specs/README.md": render_page("specs", _SPECS, "Protocol", summarise),
        ROOT / "models/README.md": render_page("models", _MODELS, "Models", list_models),
    }


if __name__ == "__main__":
    for path, text in render_pages().items():
        path.write_text(text, encoding="utf-8")

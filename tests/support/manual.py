"""The pages of the manual, and the examples in them."""

import re

from tests.support.common import ROOT
from tests.support.readme import name_spec


def read_page(name: str) -> str:
    return (ROOT / "docs" / f"{name}.md").read_text(encoding="utf-8")


def find_blocks(page: str, language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```$", read_page(page), re.MULTILINE | re.DOTALL)


#: Complete specs, except the tutorial's and those that have no model but a command on their page.
EXAMPLES = [
    text
    for path in sorted(ROOT.glob("docs/**/*.md"))
    if path.stem != "tutorial"
    for text in find_blocks(str(path.relative_to(ROOT / "docs").with_suffix("")), "dsm")
    if "\nmodel " in text or f" {name_spec(text)}.dsm" not in path.read_text(encoding="utf-8")
]
#: Further specs in the same style, which are checked in the same ways.
EXAMPLES += [
    path.read_text(encoding="utf-8") for path in sorted(ROOT.glob("tests/data/examples/*.dsm"))
]

"""Generate reference documentation from the tables in the source."""

from __future__ import annotations

import inspect
import json
import textwrap
from collections.abc import Callable, Iterable, Iterator

import click

from dsmc.cli import main as dsmc_command
from dsmc.cli.help import list_options
from dsmc.frontend.syntax.layout import ALLOW, EXCUSES, NEVER_STUCK, PUNCTUAL, SERVERS, TIMED_WAIT
from dsmc.frontend.syntax.literals import NUMBER
from dsmc.frontend.syntax.parser import keywords, reserved_words
from dsmc.frontend.typecheck.models import OUTCOMES
from dsmc.frontend.typecheck.scope import BUILT_IN
from dsmc.histories.declarations import (
    DECLARATIONS,
    Declaration,
    Family,
    Subject,
    list_declarations,
)
from dsmc.ir.faults import FAULTS, Takes
from dsmc.ir.ops import OPS, Form

# ---------------------------------------------------------------- guarantee tables
# The manual's tables of guarantees, generated from their declarations.

_Columns = dict[str, Callable[[Declaration], str]]
#: The names of the histories in the manual's examples.
_HISTORIES = {
    Subject.OPERATIONS: "h",
    Subject.TRANSACTIONS: "tx",
    Subject.BROADCAST: "b",
    Subject.COMMIT: "k",
    Subject.SAGA: "s",
    Subject.REPLICAS: "c",
}
#: The guarantees that mainly serve as stricter readings of others.
_STRICTER_READINGS = ("serializable_effects", "no_lost_effect", "no_uncommitted_read")


def list_guarantee_tables() -> dict[str, dict[str, str]]:
    """Return the generated blocks by page and marker."""
    in_specs = [row for row in DECLARATIONS if not row.is_for_recordings]
    levels = list_declarations(Subject.TRANSACTIONS, Family.ISOLATION)
    anomalies = list_declarations(Subject.TRANSACTIONS, Family.ANOMALY)
    operations = [row for row in in_specs if row.subject is Subject.OPERATIONS]
    variants = [row for row in in_specs if _is_rare_variant(row)]
    events = [row for row in in_specs if row not in (*operations, *levels, *anomalies, *variants)]
    stated: _Columns = {"Guarantee": _render_call, "Requirement": _render_requirement}
    named: _Columns = {"Name": lambda row: f"`{row.name}`", "Definition": lambda row: row.meaning}
    cited: _Columns = {"Implies": _render_implied, "Source": lambda row: row.source}
    return {
        "reference/guarantees.md": {
            "operations": _render_declarations(operations, stated | cited),
            "events": _render_declarations(events, stated | cited),
            "levels": _render_declarations(
                [row for row in levels if row in in_specs], named | cited
            ),
            "further levels": _render_declarations(
                [row for row in levels if row.is_for_recordings], named
            ),
            "anomalies": _render_declarations(anomalies, named | {"Source": cited["Source"]}),
            "variants": _render_declarations(variants, stated | cited),
        },
        "histories.md": {
            "workloads": _render_declarations(
                list_declarations(Subject.OPERATIONS, Family.WORKLOAD), named
            ),
        },
    }


def _is_rare_variant(declaration: Declaration) -> bool:
    is_commit_clause = declaration.subject is Subject.COMMIT and bool(declaration.variant)
    return is_commit_clause or declaration.name in _STRICTER_READINGS


def _render_declarations(declarations: Iterable[Declaration], columns: _Columns) -> str:
    lines = [f"| {' | '.join(columns)} |", "|---" * len(columns) + "|"]
    for declaration in declarations:
        lines.append(f"| {' | '.join(render(declaration) for render in columns.values())} |")
    return "\n".join(lines) + "\n"


def _render_call(declaration: Declaration) -> str:
    arguments = filter(None, (_HISTORIES[declaration.subject], declaration.variant))
    return f"`{declaration.name}({', '.join(arguments)})`"


def _render_requirement(declaration: Declaration) -> str:
    when = "On every fair run" if declaration.is_temporal else "At rest"
    progress = (
        declaration.progress
        and f"*{when}:* {declaration.progress[0].lower()}{declaration.progress[1:]}"
    )
    return ". ".join(filter(None, (declaration.safety, progress)))


def _render_implied(declaration: Declaration) -> str:
    return ", ".join(f"`{title.replace(' ', '_')}`" for title in declaration.implies)


# ---------------------------------------------------------------- textmate
# Generates the TextMate grammar in editors/vscode/ from the keywords of the language.

PATH = "editors/vscode/syntaxes/dsm.tmLanguage.json"
_TYPES = ("set", "map", "partial_map", "option", "seq", "bag", *BUILT_IN)
#: A contextual keyword is a name if one of these follows it.
_NOT_A_NAME = r"(?!\s*[-:=!<>+*.,)\[\]?])"


def render_grammar() -> str:
    """Return the grammar as JSON. Of two rules that match at one place, the first wins."""
    contextual = (keywords() - reserved_words()) | {*OUTCOMES}
    faults = {name.split()[0] for name in FAULTS}
    rules = {
        "comment.line.documentation": "##.*",
        "comment.line.number-sign": "#.*",
        "string.quoted.double": '"[^"]*"',
        "constant.numeric": rf"\b(?:{NUMBER})\b",
        "variable.other.member": r"(?<=[^.]\.)[A-Za-z_]\w*",
        "constant.language": _match_words(("true", "false", "none")),
        "variable.language": _match_words(("self", "others")),
        "support.type": _match_words(_TYPES),
        "keyword.control.commit": r"\bon\s+commit\b(?=\s*(?:\{|of\b))",
        "keyword.control.wait": TIMED_WAIT,
        "keyword.control.punctual": PUNCTUAL,
        "keyword.control.servers": SERVERS,
        "keyword.control.allow": ALLOW,
        "keyword.control.stuck": NEVER_STUCK,
        "keyword.control.excuses": EXCUSES,
        "keyword.control": _match_words(reserved_words()),
        "keyword.control.contextual": _match_words(contextual | faults) + _NOT_A_NAME,
        "variable.other.constant": r"\b[A-Z][A-Z0-9_]*\b",
        "entity.name.type": r"\b[A-Z]\w*",
        "entity.name.function": r"\b\w+(?=\()",
        "keyword.operator": r"[-:+=!<>]=|[-=]>|\.{2,3}|[-+*<>=?|]",
    }
    grammar = {
        "comment": "Generated by `make docs`.",
        "name": "dsm",
        "scopeName": "source.dsm",
        "fileTypes": ["dsm"],
        "patterns": [{"name": f"{scope}.dsm", "match": match} for scope, match in rules.items()],
    }
    return json.dumps(grammar, indent=2) + "\n"


def _match_words(words: Iterable[str]) -> str:
    return rf"\b(?:{'|'.join(sorted(words))})\b"


# ---------------------------------------------------------------- docgen

_SHOWN = {
    Form.INFIX: "a {} b",
    Form.PREFIX: "{} a",
    Form.FUNCTION: "{}(…)",
    Form.MEMBER: "x.{}",
    Form.METHOD: "x.{}(…)",
    Form.INDEXED: "x[…]",
}


def operators_page() -> str:
    """`docs/reference/operators.md`"""
    lines = [
        "# Operators",
        "",
        "This page lists the built-in operators and functions. It is generated by `make docs`.",
        "Powers, shifts, quantifiers, `?`, `with` and slices are described with the",
        "[language](../language.md#expressions).",
        "",
        "| Syntax | Meaning | Example |",
        "|---|---|---|",
    ]
    for row in OPS.values():
        if row.spellings:
            written = ", ".join(f"`{_SHOWN[form].format(word)}`" for form, word in row.spellings)
            example = f"`{row.examples[0]}`" if row.examples else ""
            lines.append(f"| {written} | {row.doc} | {example} |".replace("||", "\\|\\|"))
    return "\n".join(lines) + "\n"


def list_brief_tables() -> dict[str, str]:
    """Return the generated blocks of `docs/brief.md`, by the names of their markers."""
    faults = ["| Fault | Effect |", "|---|---|"]
    for name in ("crash", "restart", "pause", "lose", "duplicate", "partition"):
        target = " Role" if FAULTS[name].takes is Takes.ROLE else ""
        faults.append(f"| `{name}{target}` | {FAULTS[name].doc} |")
    keywords = textwrap.fill(" ".join(sorted(reserved_words())), 120)
    return {"faults": "\n".join(faults) + "\n", "keywords": f"```text\n{keywords}\n```\n"}


def replace_generated(page: str, content: str, name: str) -> str:
    """Return the page with `content` between two marker comments, of which the first has the name."""
    begin = f"<!-- begin generated: {name} -->\n"
    start = page.index(begin) + len(begin)
    return f"{page[:start]}\n{content}\n{page[page.index('<!-- end generated -->', start) :]}"


def cli_page() -> str:
    """Return `docs/reference/cli.md`. It names the options, and leaves the rest to `--help`."""
    root = click.Context(dsmc_command, info_name="dsmc", help_option_names=[])
    lines = [
        "# Command line",
        "",
        "This page lists every command and option. `dsmc COMMAND --help` describes the options,",
        "and `--help-all` adds the rarer ones of `check` and `test`. `make docs` generates this page.",
        "",
    ]
    lines += _describe_command(root)
    for context in _list_subcommands(root):
        lines += [f"## {context.command_path}\n", *_describe_command(context)]
    return "\n".join(lines)


def _list_subcommands(parent: click.Context) -> Iterator[click.Context]:
    for name, command in getattr(parent.command, "commands", {}).items():
        context = click.Context(command, parent, name)
        yield from _list_subcommands(context) if isinstance(command, click.Group) else [context]


def _describe_command(context: click.Context) -> Iterator[str]:
    command, options = context.command, list_options(context)
    yield f"    {context.command_path} {' '.join(command.collect_usage_pieces(context))}\n"
    for text in filter(None, (command.help, command.epilog)):
        for paragraph in inspect.cleandoc(text).split("\n\n"):
            verbatim = paragraph.startswith("\b")  # click's marker for text that is not rewrapped
            yield f"```text{paragraph[1:]}\n```\n" if verbatim else f"{paragraph}\n"
    if options:
        flags = ", ".join(f"`{flag}`" for flag in options)
        yield f"Options: {flags}.\n"


def main() -> None:
    """Write the pages."""
    from pathlib import Path

    Path("docs/reference/cli.md").write_text(cli_page(), encoding="utf-8")
    Path("docs/reference/operators.md").write_text(operators_page(), encoding="utf-8")
    Path(PATH).write_text(render_grammar(), encoding="utf-8")
    for name, tables in {**list_guarantee_tables(), "brief.md": list_brief_tables()}.items():
        path = Path("docs", name)
        for marker, table in tables.items():
            page = replace_generated(path.read_text(encoding="utf-8"), table, marker)
            path.write_text(page, encoding="utf-8")


if __name__ == "__main__":
    main()

"""Help pages whose commands and options are arranged in sections."""

from __future__ import annotations

from typing import Any

import click

from dsmc.reduce.plan import FLAGS, SWITCHES

#: The sections after a command's main options, with their flags.
_SECTIONS = {
    "Output": "--out --trace-format --html --open --json --junit --sarif --markdown --github"
    " --detail --quiet --save-scenarios --coverage --no-minimise --explain-fully --counterexamples",
    "Limits": "--max-time --max-memory --max-states --checkpoint --resume",
    "Search": "--engine --threads --search --store --no-hunt --no-cache --strategy --rounds --fault-rounds",
    "Parallel work": "--jobs --cluster --workers",
    "Reductions": "--explain-reductions --explain-pruning"
    " --always-reduce --no-reductions --without --no-narrowing",
}

Rows = list[tuple[str, str]]


class SectionedCommand(click.Command):
    """A command with many options. If it names `common` ones, only `--help-all` shows the others."""

    def __init__(self, *args: Any, common: str = "", **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._common = common.split()
        if common:
            self.params.append(
                click.Option(
                    ["--help-all"],
                    is_flag=True,
                    is_eager=True,
                    expose_value=False,
                    callback=_show_all,
                    help="Show every option, and exit.",
                )
            )

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write one list per section, or only the common options."""
        rows = list_options(ctx)
        is_short = self._common and not ctx.meta.get(__name__)
        common = [rows[flag] for flag in (*self._common, "--help-all")] if is_short else []
        sections = {"Common options": common} if is_short else group_options(rows)
        for heading, some in sections.items():
            with formatter.section(heading):
                formatter.write_dl(some, col_max=24)
        if is_short:
            choices = (usage.replace(" ", "=") for usage, _ in rows.values() if "|" in usage)
            with formatter.section("Among the others"):
                formatter.write_text(" ".join(choices))


def _show_all(context: click.Context, _: click.Parameter, is_wanted: bool) -> None:
    if is_wanted:
        context.meta[__name__] = True
        click.echo(context.get_help())
        context.exit()


def list_options(context: click.Context) -> dict[str, tuple[str, str]]:
    """Return the usage and description of each option of a command, by its long flag."""
    return {
        next((name for name in param.opts if name.startswith("--")), param.opts[0]): row
        for param in context.command.get_params(context)
        if isinstance(param, click.Option) and (row := param.get_help_record(context))
    }


def group_options(rows: dict[str, tuple[str, str]]) -> dict[str, Rows]:
    """Return the rows of options under their headings."""
    rest = dict(rows)
    sections = {
        heading: [rest.pop(flag) for flag in flags.split() if flag in rest]
        for heading, flags in _SECTIONS.items()
    }
    if "--without" in rows:
        sections["Names for --without"] = [
            (flag.removeprefix("--no-"), SWITCHES[switch].help) for flag, switch in FLAGS.items()
        ]
    sections = {"Options": list(rest.values()), **sections}
    return {heading: some for heading, some in sections.items() if some}

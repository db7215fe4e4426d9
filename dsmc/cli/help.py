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
#: Context keys: whether `--help-all` was given, and the words of the command line.
_SHOWS_ALL = "dsmc.help.shows_all"
_TYPED = "dsmc.help.typed"

Rows = list[tuple[str, str]]


class SectionedCommand(click.Command):
    """A command with many options. If it names `common` ones, only `--help-all` shows them all."""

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

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Note which flags were typed, because `--help` acts before any other is processed."""
        ctx.meta[_TYPED] = {argument.partition("=")[0] for argument in args}
        return super().parse_args(ctx, args)

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write one list per section, or only the common options and those on the command line."""
        rows = list_options(ctx)
        if self._common and not ctx.meta.get(_SHOWS_ALL):
            sections = {"Common options": [rows[flag] for flag in (*self._common, "--help-all")]}
            others = [flag for flag in self._list_typed(ctx) if flag not in self._common]
            if typed := [rows[flag] for flag in others if flag in rows]:
                sections["Other options in your command"] = typed
        else:
            sections = group_options(rows)

        for heading, section in sections.items():
            with formatter.section(heading):
                formatter.write_dl(section, col_max=24)

    def _list_typed(self, context: click.Context) -> list[str]:
        """Return the long flag of each option on the command line, however it was spelt."""
        typed = context.meta.get(_TYPED, set())
        return [_get_long_flag(param) for param in self.params if typed.intersection(param.opts)]


def _show_all(context: click.Context, _: click.Parameter, is_wanted: bool) -> None:
    if is_wanted:
        context.meta[_SHOWS_ALL] = True
        click.echo(context.get_help())
        context.exit()


def _get_long_flag(param: click.Parameter) -> str:
    return next((name for name in param.opts if name.startswith("--")), param.opts[0])


def list_options(context: click.Context) -> dict[str, tuple[str, str]]:
    """Return the usage and description of each option of a command, by its long flag."""
    return {
        _get_long_flag(param): row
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
    return {heading: section for heading, section in sections.items() if section}

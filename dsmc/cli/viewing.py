"""`--html`, `--open` and `--save-scenarios`. The code behind them is imported only on use."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from dsmc.cli.detail import get_detail
from dsmc.cli.writing import within_memory

if TYPE_CHECKING:
    from dsmc.base.diagnostics import Mistakes
    from dsmc.checker.options import Report
    from dsmc.reports.basis import Basis
    from dsmc.reports.document import Document
    from dsmc.traces.page.document import Section


def _remember(context: click.Context, option: click.Parameter, value: object) -> None:
    context.meta[f"dsmc.{option.name}"] = value


def _recall(name: str) -> Any:
    return click.get_current_context().meta.get(f"dsmc.{name}")


def _check_target(context: click.Context, option: click.Parameter, path: Path | None) -> None:
    """`dsmc check --html *.dsm` must not overwrite the first spec."""
    if path is not None and path.suffix.lower() not in (".html", ".htm"):
        raise click.BadParameter(f"{path} does not end in .html")
    _remember(context, option, path)


_HTML = click.option(
    "--html",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="FILE",
    callback=_check_target,
    expose_value=False,
    help="Write the results to FILE, as an interactive page.",
)
_OPEN = click.option(
    "--open",
    is_flag=True,
    callback=_remember,
    expose_value=False,
    help="Show the results as a page in the browser.",
)
SAVE_SCENARIOS = click.option(
    "--save-scenarios",
    type=click.Path(path_type=Path, file_okay=False),
    metavar="DIR",
    callback=_remember,
    expose_value=False,
    help="Save each counterexample in DIR as a regression test for `dsmc test`.",
)


def page_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add --html and --open to a command. `Page` reads them."""
    return _HTML(_OPEN(command))


class Page:
    """The page of the current command. It does nothing unless it is `wanted`."""

    def __init__(self) -> None:
        self._path: Path | None = _recall("html")
        self._opens = bool(_recall("open"))
        self.wanted = self._opens or self._path is not None
        self.sections: list[Section] = []
        self._has_previewed = False

    def add(self, document: Document, basis: Basis) -> None:
        """Show the results of a model."""
        from dsmc.reports.html import render_section

        render = partial(render_section, document, basis)
        if section := within_memory("a section of the page", render):
            self.sections.append(section)

    def preview(self, document: Document, basis: Basis) -> None:
        """Write the page with a provisional last section. Only the first preview opens the browser."""
        finished = list(self.sections)
        try:
            self.add(document, basis)
            self.write(may_open=not self._has_previewed)
        finally:
            self.sections = finished
            self._has_previewed = True

    def add_errors(self, file: Path, errors: Mistakes) -> None:
        """Show a file's errors in place of its results."""
        from dsmc.base.diagnostics.render import render_all

        self.add_failure(str(file), render_all(errors.diagnostics), "violated")

    def add_stop(self, file: Path, stop: str) -> None:
        """Show the limit that left a file without results."""
        self.add_failure(str(file), f"stopped without a result ({stop})", "unknown")

    def add_failure(self, title: str, text: str, status: str) -> None:
        """Show why there are no results."""
        if self.wanted:
            from dsmc.traces.page.document import Cell, Section

            self.sections.append(Section(title, Cell("not checked", status), errors=text))

    def write(self, *, may_open: bool = True) -> None:
        """Write the page, and open it if asked to. Raises `OSError`."""
        if not self.wanted:
            return
        import tempfile

        from dsmc.base.files import make_folder, write_named_file
        from dsmc.reports.page_failures import group_failures
        from dsmc.traces.page.document import render_page

        path = self._path = self._path or Path(tempfile.mkdtemp(prefix="dsmc-")) / "report.html"
        make_folder(path.parent, for_file=path)
        title = self.sections[0].title if len(self.sections) == 1 else "Results"
        failures = group_failures(self.sections)
        render = partial(render_page, title, self.sections, failures=failures, detail=get_detail())
        if (text := within_memory(path, render)) is None:
            return
        write_named_file(path, text)
        click.echo(f"page: {path}", err=True)
        if self._opens and may_open:
            open_browser(path.resolve().as_uri())


def open_browser(url: str) -> None:
    """Open a URL in the user's browser, or say that there is none."""
    import webbrowser

    if not webbrowser.open(url):
        click.echo(f"no browser was found; open {url}", err=True)


def get_scenario_folder() -> Path | None:
    """Return the folder that --save-scenarios names."""
    folder: Path | None = _recall("save_scenarios")
    return folder


def save_scenarios(report: Report, folder: Path) -> None:
    """Write a file for each counterexample, never replacing one with other contents."""
    from dsmc.base.escaping import can_import
    from dsmc.base.files import make_folder, relate_path, write_new_file
    from dsmc.traces.scenarios.export import UNIMPORTABLE, export_scenario, reproduces

    spec = relate_path(Path(report.system.file), folder).as_posix()
    traces = [r.shown for r in report.results if r.shown and r.shown.verdict == "violated"]
    for result in report.results:
        traces += [further.trace for further in result.counterexamples[1:]]
    for trace in traces:
        if trace.loop is not None and not report.configuration.fair:
            message = "a model cannot ignore fairness, so its test could pass"
            click.echo(f"warning: {trace.name} was not saved: {message}", err=True)
            continue
        if not can_import(spec):
            message = f"{UNIMPORTABLE}; rename the spec or its folder"
            click.echo(f"warning: {trace.name} was not saved: {message}", err=True)
            continue
        text = export_scenario(report.job, trace, spec)
        if not reproduces(report.job, text):
            click.echo(f"warning: {trace.name} was not saved: no scenario reproduces it", err=True)
            continue
        stem = "_".join(filter(None, (trace.spec, trace.model, trace.property_name)))
        make_folder(folder)
        path = write_new_file(folder / f"{stem}.dsm", text, "_")
        click.echo(f"scenario: {path}", err=True)
    for result, instance in report.list_smaller_violations():
        message = f"its counterexample is in a smaller instance; check with {instance.flags}"
        click.echo(f"warning: {result.name} was not saved: {message}", err=True)

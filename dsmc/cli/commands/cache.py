"""`cache`"""

from __future__ import annotations

import os

import click


@click.command()
@click.option("--clear", is_flag=True, help="Delete all cached files.")
@click.option(
    "--prepare",
    is_flag=True,
    help="Precompile the C search runtime (a few seconds), and retest a compiler that failed.",
)
def cache(clear: bool, prepare: bool) -> None:
    """Show the location and size of the cache, or clear it."""
    from dsmc.backends.c.toolchain import objects, outcomes
    from dsmc.base.cache_folder import find_cache
    from dsmc.checker.cache.store import cache as users
    from dsmc.frontend.syntax import tables

    stores = users()
    if stores is None:
        click.echo("Caching is off: DSMC_CACHE is empty, or there is no private folder for it.")
        return
    kept = (*stores, objects, outcomes, tables)
    if clear:
        for store in kept:
            store.clear()
    if prepare:
        _prepare()
    sizes = [size for store in kept for size in store.sizes()]
    click.echo(f"{find_cache()}: {len(sizes)} file{'s' * (len(sizes) != 1)}, {_told(sum(sizes))}")


def _prepare() -> None:
    from dsmc.backends.c.toolchain import build, outcomes
    from dsmc.backends.c.toolchain.tier import survey_compilers
    from dsmc.backends.c.toolchain.tinycc import CompileError
    from dsmc.base.cache_folder import find_cache

    outcomes.forget_failures()
    working, failures = survey_compilers()
    if os.name == "nt" and working:  # TinyCC is the only compiler there, and its code is not kept
        return
    try:
        kept = build.prepare()
    except CompileError as error:
        reasons = "; ".join(dict.fromkeys([*failures, str(error)]))
        passed = "; TinyCC works, and needs no preparation" if "TinyCC" in working else ""
        raise click.ClickException(f"nothing was compiled: {reasons}{passed}") from error
    for failure in failures:
        click.echo(f"note: {failure}", err=True)
    if not kept:
        raise click.ClickException(f"cannot write the compiled runtime to {find_cache()}")


def _told(size: int) -> str:
    return f"{size / (1 << 20):.1f} MiB"

"""Isolation for tests that change or remove the C compilers."""

import os
from contextlib import contextmanager
from unittest.mock import patch

from dsmc.backends.c.toolchain import build, outcomes, selftest, tier, tinycc


def forget():
    """Reset the toolchain to its state in a new process, in which passed self-tests are cached."""
    build.end_all()
    build.compiler.cache_clear()
    build._maker.cache_clear()
    build._identify.cache_clear()
    selftest._identify_tinycc.cache_clear()
    with patch.object(outcomes, "find_code_cache", lambda: None):
        outcomes.forget_failures()
    tier._in_memory.cache_clear()
    tinycc._tcc.cache_clear()


@contextmanager
def isolate_toolchain():
    """Start without compiled code, but keep the runtime for later tests: it takes seconds to build."""
    with patch.object(build, "_runs", {}), patch.dict(os.environ, DSMC_CODE_CACHE=""):
        forget()
        yield
        forget()

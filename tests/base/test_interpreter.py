"""The limits of the Python interpreter."""

import sys

import pytest

import dsmc
from dsmc.base.interpreter import raised_limits
from dsmc.checker.cache.key import key_of
from dsmc.frontend.compile import program_of
from dsmc.frontend.lower import lower


def test_the_last_call_to_end_restores_the_limits_of_the_interpreter():
    raised, first, second = sys.getrecursionlimit(), raised_limits(), raised_limits()
    sys.setrecursionlimit(1_500)
    try:
        first.__enter__()
        second.__enter__()
        first.__exit__(None, None, None)
        during = sys.getrecursionlimit()
        second.__exit__(None, None, None)
        assert (during, sys.getrecursionlimit()) == (20_000, 1_500)
    finally:
        sys.setrecursionlimit(raised)


@pytest.mark.parametrize("stage", [lower, key_of])
def test_the_recursion_limit_gives_a_coded_error(spec, stage):
    path = spec(f"var n: 0..3 = 0\ninvariant sum {{ {' + '.join(['n'] * 600)} < 9 }}")
    program, raised = program_of(dsmc.load(path)[0]), sys.getrecursionlimit()
    sys.setrecursionlimit(500)  # like the fixed limit of Python 3.12, but sooner
    try:
        with pytest.raises(dsmc.SpecError, match="D409"):
            stage(program)
    finally:
        sys.setrecursionlimit(raised)

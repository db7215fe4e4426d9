"""The headers of generated code, in situations that only large searches reach."""

import ctypes
from itertools import product
from random import Random

import pytest

from dsmc.backends.c.codegen.stubborn import _generate_tables
from dsmc.backends.c.headers import expand_includes
from dsmc.backends.c.toolchain.tinycc import InMemory
from dsmc.reduce.partial_order.sets import StubbornSets, Target, to_bits
from tests.support.common import ROOT

PRELUDE = '#include "model/model.h"\n#include "model/values.h"\n'
SELECTION = """
#include "model/stubborn.h"
static ctx context;
int run(const char *truths, steps *taken) { select_transitions(&context, truths, taken); return 0; }
"""


def compile_function(text, name, *parameters):
    address = InMemory(expand_includes(PRELUDE + text)).address(name)
    return ctypes.CFUNCTYPE(ctypes.c_int, *parameters)(address)


@pytest.mark.parametrize(
    "check",
    [
        "ties_free_boxes_only_within_a_chunk",
        "ties_can_be_cancelled",
        "collisions_in_the_cache_change_no_ranking",
    ],
)
def test_symmetry(check):
    assert compile_function((ROOT / "tests/data/c/symmetry.c").read_text("utf-8"), check)()


def test_copy_bits_changes_exactly_its_field():
    text = "int run(u64 *to, u64 a, u64 *from, u64 b, u64 n) { copy_bits(to, a, from, b, n); return 0; }"
    pointer, number = ctypes.c_void_p, ctypes.c_uint64
    copy_bits = compile_function(text, "run", pointer, number, pointer, number, number)
    random = Random(0)
    positions = (0, 1, 63, 64, 100)
    for to, start, width in product(positions, positions, (0, 1, 63, 64, 65, 127, 128, 129, 300)):
        old, source = random.randbytes(64), random.randbytes(64)
        target = ctypes.create_string_buffer(old, len(old))
        copy_bits(target, to, source, start, width)

        mask = 2**width - 1
        field = int.from_bytes(source, "little") >> start & mask
        outside = int.from_bytes(old, "little") & ~(mask << to)
        assert int.from_bytes(target.raw, "little") == outside | field << to


def test_stubborn_sets_of_several_words_are_those_of_python():
    random = Random(0)
    numbers = range(150)  # of the transitions, and of the conditions

    def draw(count):
        return tuple(random.sample(numbers, count))

    def draw_relation():
        return tuple(to_bits(draw(random.randrange(3))) for _ in numbers)

    target = Target("p", tuple(draw(2) for _ in range(4)), to_bits(draw(2)), keys=to_bits(draw(9)))
    sets = StubbornSets(
        system=None,
        conditions=(),
        enablers=draw_relation(),
        guards=tuple(draw(2) for _ in numbers),
        dependent=draw_relation(),
        visible=to_bits(draw(2)),
        targets=(target,),
    )
    text = "\n".join(_generate_tables(sets)) + SELECTION
    select = compile_function(text, "run", ctypes.c_char_p, ctypes.c_void_p)
    for _ in range(50):
        truths = [random.random() < 0.7 for _ in numbers]
        taken = (ctypes.c_uint64 * 3)()
        select(bytes(truths), taken)
        enabled, stubborn = sets.select(truths)
        assert int.from_bytes(taken, "little") == enabled & stubborn

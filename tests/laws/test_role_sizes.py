"""The law that `-D Role=n` means the same as writing that size in the spec."""

import re

import pytest

from dsmc.checker.api import compile_job
from tests.support.generator import generate
from tests.support.meaning.sample import open_text

SIZED_ROLE = re.compile(r"(?m)^ *role (?P<name>\w+)\[(?P<size>\d)\]")


def compile_text(text, constants=()):
    with open_text(text, constants=constants) as sample:
        system = compile_job(sample.load())
    return system.roles, system.variables, system.init, system.actions, system.properties


@pytest.mark.not_in_ci(but=["40"])
@pytest.mark.parametrize("first_seed", range(0, 160, 20))
def test_a_given_size_replaces_the_written_one(first_seed):
    texts = (generate(seed).text for seed in range(first_seed, first_seed + 20))
    text = next(filter(SIZED_ROLE.search, texts))
    sizes = tuple(f"{name}={size}" for name, size in SIZED_ROLE.findall(text))

    for other_size in ("[1]", "[7]"):
        resized = text
        for role in SIZED_ROLE.finditer(text):
            resized = resized[: role.end("name")] + other_size + resized[role.end() :]
        assert compile_text(resized, sizes) == compile_text(text)

"""The runtime and a model compile and link for macOS. Nothing here runs them."""

import os
import re
import struct
import subprocess
from pathlib import Path

import pytest

from dsmc.backends.c import RUNTIME
from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.c.toolchain import build
from dsmc.checker.api import compile_job, load
from tests.platforms import tools
from tests.platforms.machines import TIMEOUT

#: The options for each processor, and its number in a Mach-O header.
TARGETS = {
    "arm64": (("-target", "aarch64-macos", "-mcpu=apple_m1"), 0x0100000C),
    "x86-64": (("-target", "x86_64-macos", "-mcpu=skylake"), 0x01000007),
}
MACH_O, DYNAMIC_LIBRARY = 0xFEEDFACF, 6
STRICT = ("-Wall", "-Wextra", "-Werror", "-Wno-unused-function")


def generate_paxos():
    (job,) = load(tools.ROOT / "specs/async_paxos.dsm")
    system = compile_job(job)
    return generate(system, Layout(system))


#: Each text, its flags, and a symbol that Python looks up in it.
TEXTS = {
    "search": (build.search_text, (*build.SEARCH_FLAGS, *STRICT), b"_dsmc_run"),
    "simulation": (build.simulation_text, (*build.SEARCH_FLAGS, *STRICT), b"_dsmc_walk_run"),
    "diagrams": (build.diagrams_text, (*build.SEARCH_FLAGS, *STRICT), b"_dsmc_diagrams_reach"),
    "model": (generate_paxos, build.MODEL_FLAGS, b"_dsmc_model"),
}


def cross_compile(text, *options):
    Path("text.c").write_text(text, encoding="utf-8")
    caches = dict.fromkeys(
        ("ZIG_GLOBAL_CACHE_DIR", "ZIG_LOCAL_CACHE_DIR"), str(tools.ZIG / "cache")
    )
    command = [tools.ZIG / "ziglang/zig", "cc", *options, "-g0", "-shared", "-fPIC", "text.c"]
    done = subprocess.run(
        [*command, "-o", "text.dylib"],
        env=os.environ | caches,
        capture_output=True,
        text=True,
        timeout=TIMEOUT,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return Path("text.dylib").read_bytes()


@pytest.mark.parametrize("target", TARGETS)
@pytest.mark.parametrize("name", TEXTS)
def test_a_library_is_built(name, target):
    (make_text, flags, symbol), (options, processor) = TEXTS[name], TARGETS[target]
    portable = [flag for flag in flags if flag != "-march=native"]
    library = cross_compile(make_text(), *options, *portable)
    magic, found, _, kind = struct.unpack_from("<4I", library)
    assert (magic, found, kind) == (MACH_O, processor, DYNAMIC_LIBRARY)
    assert symbol + b"\0" in library


@pytest.mark.parametrize("target", TARGETS)
def test_the_constants_for_tinycc_are_those_of_the_headers(target):
    text = (RUNTIME / "platform/posix.h").read_text("utf-8")
    for_macos = text[text.index("enum {") : text.index("#else")]
    constants = re.findall(r"(\w+) = (\w+)", for_macos)
    assert len(constants) == for_macos.count("=") > 0
    lines = ["#include <sys/mman.h>", "#include <time.h>"]
    lines += [f'_Static_assert({name} == {value}, "{name}");' for name, value in constants]
    cross_compile("\n".join(lines), *TARGETS[target][0])

"""The runtime reaches the system only through its platform layer, and brings its own stack."""

import re
import shutil
import subprocess
import sys

import pytest

from dsmc.backends.c import RUNTIME
from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.c.toolchain import tinycc
from dsmc.search.native.code import Stack, bound_stack_use
from tests.support.common import ROOT, system_of

DEEP = ROOT / "tests/data/platforms/deep.dsm"
CODE = {
    path.relative_to(RUNTIME).as_posix(): re.sub(r"(?s)/\*.*?\*/", " ", path.read_text("utf-8"))
    for path in RUNTIME.rglob("*.[ch]")
}
IMPLEMENTATIONS = {"platform/posix.h": tinycc._POSIX, "platform/windows.h": tinycc._WINDOWS}
#: Compilers expand these themselves, or call them to copy a struct.
BUILT_IN = {"memcpy", "memmove", "memset"}
#: Runs dsmc on a thread with 1 MiB of stack, and gives threads of C 512 KiB by default, as macOS does.
SMALL_STACKS = """
import ctypes, threading
libc, attributes = ctypes.CDLL(None), ctypes.create_string_buffer(128)
libc.pthread_attr_init(attributes)
libc.pthread_attr_setstacksize(attributes, ctypes.c_size_t(512 << 10))
assert libc.pthread_setattr_default_np(attributes) == 0
from dsmc.checker.api import compile_job, load
from dsmc.engine.outcome import SearchConfig
from dsmc.backends.python.machine import PythonMachine
from tests.support.native_search import explore
def search():
    (job,) = load({path!r})
    config = SearchConfig(threads=2, compiler={compiler!r})
    print(explore(PythonMachine(compile_job(job)), frozenset({{0}}), manner=config).statistics.states)
threading.stack_size(1 << 20)
threading.Thread(target=search).start()
"""


def list_linked(table):
    return {name for names in table.values() for name in names.split()} - BUILT_IN


@pytest.mark.parametrize("name", IMPLEMENTATIONS)
def test_each_system_implements_the_whole_interface(name):
    declared = set(
        re.findall(r"(?m)^static inline [\w *]+?(\w+)\(.*\);$", CODE["platform/platform.h"])
    )
    defined = set(re.findall(r"(?m)^static inline [\w *]+?(\w+)\(", CODE[name]))
    assert len(declared) > 20
    assert declared <= defined


@pytest.mark.parametrize(("name", "table"), IMPLEMENTATIONS.items())
def test_tinycc_links_what_an_implementation_declares(name, table):
    declared = re.findall(r"(?m)^(?:void|int|long|u32|u64) \*?(\w+)\(.*\);$", CODE[name])
    assert set(declared) == list_linked(table)


def test_no_other_file_depends_on_the_system():
    functions = "|".join(list_linked(tinycc._POSIX) | list_linked(tinycc._WINDOWS))
    pattern = rf"\b(?:{functions})\(|pthread_|_WIN32|__APPLE__|__linux__|#include <|\blong\b"
    for name in CODE.keys() - {"platform/compiler.h", *IMPLEMENTATIONS}:
        assert not re.findall(pattern, CODE[name].replace("long long", "")), name


@pytest.mark.not_in_ci("LINUX")
@pytest.mark.skipif(sys.platform != "linux" or not shutil.which("cc"), reason="needs Linux and cc")
@pytest.mark.parametrize("system", ["LINUX", "MACOS"])
def test_spilled_pages_leave_memory_and_stay_intact(tmp_path, system):
    program = tmp_path / "spill"
    source = ROOT / "tests/data/c/spill.c"
    subprocess.run(
        ["cc", "-pthread", f"-D{system}", f"-I{RUNTIME}", source, "-o", program], check=True
    )
    assert subprocess.run([program], check=False).returncode == 0


def generate_model(text):
    system = system_of(text)
    return generate(system, Layout(system))


def test_the_stack_bound_counts_every_level_of_a_recursion():
    text = DEEP.read_text("utf-8")
    recursive, flat = (
        generate_model(text),
        generate_model(text.replace("walk(r with [2: k], k - 1)", "k")),
    )
    assert 900 * 16_000 < bound_stack_use(recursive) < Stack(recursive).size
    assert 16_000 < bound_stack_use(flat) < 200_000


@pytest.mark.not_in_ci("cc")
@pytest.mark.skipif(sys.platform != "linux", reason="sets the default stack through glibc")
@pytest.mark.parametrize("compiler", ["tcc", "cc"])
def test_deep_recursion_does_not_depend_on_default_stacks(compiler):
    program = SMALL_STACKS.format(path=str(DEEP), compiler=compiler)
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, timeout=120, check=False
    )
    assert (done.returncode, done.stdout, done.stderr) == (0, "24576\n", "")

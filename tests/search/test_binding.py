"""The binding agrees with the C runtime."""

import re
from pathlib import Path

import pytest

from dsmc.backends.c import RUNTIME
from dsmc.search.native.binding import Event, Extent, HitKind, Target
from dsmc.search.native.binding import signatures as c
from dsmc.search.native.binding.search import TraceStatus
from tests.support.common import ROOT

SOURCE = "\n".join(path.read_text() for path in sorted(RUNTIME.rglob("*.[ch]")))
TYPES = {
    "void": None,
    "int": c.INT,
    "job_status": c.INT,
    "u32": c.U32,
    "u64": c.U64,
    "i64": c.I64,
    "double": c.DOUBLE,
    "node": c.U32,
    "responder": c.RESPONDER_CALLBACK,
    "observer_callback": c.OBSERVER_CALLBACK,
    "stop_check": c.STOP_CALLBACK,
}


def parse_type(declaration):
    return c.POINTER if "*" in declaration else TYPES[declaration.split()[0]]


def list_definitions():
    found = re.findall(r"^(\w[\w *]*?)(dsmc_\w+)\(([^)]*)\)\n\{", SOURCE, re.MULTILINE)
    return {
        name: tuple(map(parse_type, [result, *(p for p in parameters.split(",") if p != "void")]))
        for result, name, parameters in found
    }


def test_signatures_are_those_of_the_definitions():
    assert list_definitions() == c.SIGNATURES


def test_only_the_binding_names_functions_and_it_calls_all_it_declares():
    table = Path(c.__file__)
    callers = {}
    self_test = ROOT / "dsmc/backends/c/toolchain/probe.py"  # its process must start quickly
    for path in {*(ROOT / "dsmc").rglob("*.py")} - {table, self_test}:
        for name in c.SIGNATURES.keys() & set(re.findall(r"dsmc_\w+", path.read_text("utf-8"))):
            callers.setdefault(name, set()).add(path.parent)
    assert callers == {name: {table.parent} for name in c.SIGNATURES}


@pytest.mark.parametrize(
    ("enum", "prefix"), [(Event, ""), (HitKind, "HIT_"), (TraceStatus, "TRACE_"), (Target, "MUST_")]
)
def test_enums_are_those_of_the_runtime(enum, prefix):
    names = [prefix + enum(value).name for value in range(len(enum))]
    assert f"enum {{ {', '.join(names)} }};" in SOURCE


def test_an_extent_has_the_fields_of_its_struct():
    fields = ", ".join(Extent._fields).replace("looked", "unused")
    assert f"u64 {fields};\n}} extent;" in SOURCE

"""An import that is put off still fails a test if it is broken. `test_wheel.py` tries the wheel."""

import sys

import pytest

from tests.support.lazy_imports import list_lazy_imports, run_lazy_imports


@pytest.fixture(scope="module")
def statements():
    return list_lazy_imports()


def test_every_lazy_import_works(statements):
    assert len(statements) > 100
    run_lazy_imports(statements)


@pytest.mark.parametrize("module", ["frontend.syntax.habits", "frontend.lower.faults.pause"])
def test_a_missing_module_is_noticed(statements, module, monkeypatch):
    monkeypatch.setitem(sys.modules, f"dsmc.{module}", None)
    with pytest.raises(ImportError, match=module):
        run_lazy_imports(statements)


def test_a_missing_name_is_noticed(statements, monkeypatch):
    monkeypatch.delattr("dsmc.frontend.syntax.habits.explain_habits")
    with pytest.raises(ImportError, match="explain_habits"):
        run_lazy_imports(statements)

"""No test file is imported, so that each can be changed, renamed or deleted alone."""

import grimp
import pytest


def is_test_file(module):
    name = module.rpartition(".")[2]
    return name.startswith("test_") or name == "conftest"


@pytest.mark.quick
def test_no_module_imports_a_test_file():
    graph = grimp.build_graph("tests", "bench", cache_dir=None)
    test_files = [module for module in graph.modules if is_test_file(module)]
    assert __name__ in test_files

    for module in test_files:
        importers = graph.find_modules_that_directly_import(module)
        assert not importers, f"move what these need from {module} to tests/support/"

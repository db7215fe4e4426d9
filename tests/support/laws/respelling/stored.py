"""The stored designs whose verdicts could depend on their spelling."""

from tests.support.laws import corpus


def read_spec(name):
    (spec,) = corpus.list_small_specs(f"respelling/{name}")
    return spec

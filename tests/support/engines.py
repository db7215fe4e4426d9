"""Runs one spec through a whole check in each engine, for tests that compare them."""

from dsmc.analyses.simulation import Simulation, simulate
from dsmc.checker.api import Options
from dsmc.engine.simulate import Plan
from dsmc.reduce.plan import Reductions
from tests.support.declared import check

_OPTIONS = {
    "python": {"engine": "python"},
    "c": {"engine": "c", "compiler": "tcc"},
    "symbolic": {"engine": "symbolic"},
    "z3": {"engine": "z3", "depth": 4},
    "reduced": {"reductions": Reductions(after=0), "compiler": "tcc"},
}
#: The ways that prove properties, and those that only find violations and witnesses.
PROVERS = ("python", "c", "symbolic", "reduced")
FINDERS = ("z3", "simulate python", "simulate c")


def run_engine(job, way):
    """Return the report of a check or a simulation."""
    if way.startswith("simulate"):
        return simulate(job, Plan(runs=40, depth=6), engine=way.split()[1])
    return check(job, Options(threads=1, **_OPTIONS[way]), on_smaller=None)


def get_engine(report):
    """Return the engine that really ran."""
    return (report.simulated if isinstance(report, Simulation) else report.statistics).engine


def list_found(report):
    """Return the names of the properties that have a counterexample or a witness."""
    return {result.name for result in report.results if result.trace}

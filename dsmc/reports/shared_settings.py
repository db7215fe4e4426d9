"""Takes the constants and the network that all models of a spec share out of the rows of a table."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.checker.details import Configuration
from dsmc.reports.cases import Case


def extract_shared_settings(cases: Sequence[Case]) -> tuple[list[Case], list[str]]:
    """Return the cases without the shared settings, and for each spec a line that states those."""
    by_spec: dict[str, list[Configuration]] = {}
    for case in cases:
        if case.basis:
            by_spec.setdefault(case.spec, []).append(case.basis.configuration)

    shared = {spec: _intersect(models) for spec, models in by_spec.items() if len(models) > 1}
    lines = [
        f"{spec}, in all {len(by_spec[spec])} models: {settings}"
        for spec, settings in shared.items()
        if settings.constants or settings.network
    ]
    return [_remove_settings(case, shared.get(case.spec)) for case in cases], lines


def _intersect(models: Sequence[Configuration]) -> Configuration:
    first = models[0]
    constants = []
    for name, value in first.constants:
        if name not in first.defaults and all((name, value) in model.constants for model in models):
            constants.append((name, value))
    is_same_network = all(model.network == first.network for model in models)
    return Configuration(tuple(constants), network=first.network if is_same_network else "")


def _remove_settings(case: Case, shared: Configuration | None) -> Case:
    if case.basis is None or shared is None:
        return case
    own = case.basis.configuration
    constants = tuple(constant for constant in own.constants if constant not in shared.constants)
    own = replace(own, constants=constants, network="" if shared.network else own.network)
    return replace(case, basis=replace(case.basis, configuration=own))

"""Results as text, HTML, JSON and the formats of CI services."""

from dsmc.base.aliases import forward

#: In release 0.1.0 this module held the JSON reports.
__getattr__ = forward(
    __name__,
    "dsmc.reports.json",
    *"FORMAT SIMULATION_FORMAT PROOF_FORMAT as_data simulation_data proof_data of_job".split(),
    *"mistakes_as_data write_traces report_bug".split(),
)

"""The conditions of a proof by decision diagrams."""

from tests.planted.edits import Edit, Fault, Skip

_STATES = "search/test_diagrams.py::test_the_states_are_those_of_the_reference_engine"
_PROOFS = "checker/proofs/test_diagram_proofs.py::test_"
_EXPLORATION = "search.diagrams.exploration"
_QUESTIONS = "search.diagrams.questions"

FAULTS = {
    "diagrams: a slot without a level stays constant": Fault(
        f"{_STATES}[a rare change]",
        Edit(_EXPLORATION, " and not self.learner.changed_constants", ""),
    ),
    "diagrams: a range error ends the search": Fault(
        f"{_STATES}[a range error in a step that is disabled later]",
        Edit("search.diagrams.learning", "|= recording.failed_way is not None", "|= False"),
    ),
    "diagrams: a disabled step can have a range error": Fault(
        f"{_STATES}[a range error in a step that is disabled later]",
        Skip("backends.slots.recording", "Recorder._test_pending", "None"),
    ),
    "diagrams: a view takes no messages that can be read only once": Fault(
        f"{_STATES}[a quantifier over messages as a value]",
        Edit("backends.slots.generate", "self._selections.add(domain.name)", "pass"),
    ),
    "diagrams: a premise is evaluated even if its quantifier has no values": Fault(
        f"{_STATES}[an undefined premise of a quantifier without values]",
        Edit(_QUESTIONS, "if not total(premise, {}):", "if False:"),
    ),
    "diagrams: an undefined condition is hit": Fault(
        f"{_STATES}[an undefined condition]",
        Edit(
            "search.diagrams.learning", "(*recording.ways, recording.failed_way)", "recording.ways"
        ),
    ),
    "diagrams: a step that changes nothing leaves a state at rest": Fault(
        f"{_STATES}[a step that changes nothing]",
        Edit(
            "backends.c.runtime.diagrams.backward",
            "compute_update(d, LABEL(update), value) == value",
            "0",
        ),
    ),
    "diagrams: a bound is declined": Fault(
        "search/test_diagrams.py::test_other_features_are_declined",
        Edit("search.diagrams.support", "system.within != x.TRUE or ", ""),
    ),
    "diagrams: a plain action is no way out": Fault(
        f"{_PROOFS}only_work_is_a_way_out[a plain action]",
        Edit(
            _QUESTIONS, "reachable=reachable, tags=Tag.WORK", "reachable=reachable, tags=FAULTLESS"
        ),
    ),
    "diagrams: a copy is no way out": Fault(
        f"{_PROOFS}only_work_is_a_way_out[a copy]",
        Edit(
            _QUESTIONS,
            "reachable=reachable, tags=Tag.WORK",
            "reachable=reachable, tags=Tag.WORK | Tag.COPY",
        ),
    ),
    "diagrams: a condition stays true while copies arrive": Fault(
        "properties/stuck/test_merged_copies.py::test_a_method_follows_the_copies[decision diagrams]",
        Edit(_QUESTIONS, "if must_settle and self._exploration.has_copies:", "if False:"),
    ),
    "diagrams: the set of states is audited": Fault(
        f"{_PROOFS}the_audit_catches_a_defect[a wrong condition]",
        Skip("checker.audit.diagrams", "DiagramAudit.audit_states", '""'),
    ),
    "diagrams: the ways out are audited": Fault(
        f"{_PROOFS}the_audit_catches_a_defect[a way out of everything]",
        Skip("checker.audit.diagrams", "DiagramAudit.audit_ways_out", '""'),
    ),
}

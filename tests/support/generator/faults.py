"""Adds faults to a draft. A clause is derived from its row in `FAULTS`."""

from __future__ import annotations

from dsmc.frontend.syntax import ast
from dsmc.ir.faults import FAULTS, SEPARATELY, SERVERS, TOGETHER, TORN, UNTORN, Takes
from tests.support.generator import constructs
from tests.support.generator.code import Code
from tests.support.generator.draft import Unavailable

#: The faults that reductions treat specially are drawn more often.
_FAVOURED = (
    "crash",
    "crash",
    "restart",
    "restart",
    "lose",
    "lose",
    "lose",
    "duplicate",
    "partition",
)
#: What a fault needs in order to occur: one of some words in the spec, or else a construct.
_NEEDS = {
    "drift": (("clock ", "timer "), constructs.add_timer),
    "delay": (("delay at most",), constructs.add_delay_bound),
    "reorder": (("fifo",), lambda draft: constructs.set_network(draft, ("fifo",))),
    "misconfigure": (("LIMIT",), constructs.add_constant),
    "fail": (("call",), constructs.add_label),
    "lose reply of": (("call",), constructs.add_label),
}
#: Without a budget, these keep the state space small and finite.
_UNLIMITED = ("lose", "duplicate", "restart", "crash", "reorder", "mutate", "slow")


def add_fault(draft, name=None):
    """Raises `Unavailable` if the chosen fault does not fit the draft."""
    is_relevant = draft.relevant_faults and draft.chance(0.6)
    name = name or draft.choose(draft.relevant_faults if is_relevant else (*FAULTS, *_FAVOURED))
    form = FAULTS[name]
    if not draft.messages and (form.takes is Takes.MESSAGE or form.groups):
        raise Unavailable
    if TORN in form.words and name != "cascade" and draft.chance(0.15):
        role = constructs.add_buffered(draft)
        modifier = draft.choose(("", TORN, UNTORN))
        draft.declare(f"faults {{ {name} {role.name} at most 1 {modifier} }}")
        return
    words, add = _NEEDS.get(name, (("",), None))
    if not any(word in draft.text for word in words):
        add(draft)
    target, code = _choose_target(draft, name, form)
    clause = [name, target, f"over {draft.choose('01')}" * (name == "cascade")]
    is_unlimited = name in _UNLIMITED and draft.chance(0.2)
    clause += [f"at most {draft.choose('11112')}"] * (not is_unlimited)
    words = [word for word in form.words if word != TORN]
    if UNTORN in words and "buffered" not in draft.text:
        words.remove(UNTORN)
    if SERVERS in words and (target or len(draft.roles) > 1):
        # Properties that are added later can change which of several roles are servers.
        # The shape `stores` covers such specs.
        words.remove(SERVERS)
    if SEPARATELY in words:
        words.remove(SEPARATELY)
    if TOGETHER in words and "," in target:
        words.remove(TOGETHER)
        if "synchronous" not in draft.text and draft.chance(0.8):
            clause.append(TOGETHER)
        else:
            clause.append(SEPARATELY)
    clause += [word for word in words if draft.chance(0.35)]
    if name != "drift" and not is_unlimited and _takes_condition(" ".join(clause)):
        if draft.risk and draft.chance(0.4):
            clause.append(f"when {code.write_hazard()}")
        elif draft.chance(0.3):
            clause.append(f"when {_write_condition(draft, code)}")
    draft.declare(f"faults {{ {' '.join(filter(None, clause))} }}")


def add_fault_condition(draft):
    """Make one of the shape's own faults conditional. Raises `Unavailable`."""
    clauses = draft.list_nodes(ast.FaultClause)
    plain = [c for c in clauses if "at most" in c.span.text and not c.when]
    clause = draft.choose(c for c in plain if _takes_condition(c.span.text))
    draft.insert(clause.span.end, f" when {_write_condition(draft, _look_from_outside(draft))}")


def _takes_condition(clause):
    return not clause.startswith("outage") or "between steps" in clause


def _write_condition(draft, code):
    """A test of the protocol's variables, or of a setting that is fixed for the whole run."""
    if draft.chance(0.5):
        return code.expand("$bool")
    name = draft.name("setting")
    draft.declare(f"var {name}: bool in bool")
    draft.top.observations.append(name)
    if draft.chance(0.3):
        return name
    derived = draft.name("setting")  # unlike the first, nothing else reads it
    draft.declare(f"var {derived}: bool = {name}")
    return derived


def _look_from_outside(draft, role=None, fields=None):
    """Return code that reads the top-level variables and those of a role's first node."""
    role = role or draft.choose(draft.roles)
    variables = {f"{role.name}.1.{name}": of for name, of in role.variables.items()}
    return Code(draft, draft.top, readable=variables | draft.top.variables | (fields or {}))


def _choose_target(draft, name, form):
    """Return the argument of a fault, and the scope of its condition."""
    role = draft.choose(draft.roles)
    node = f"{role.name}.1"
    code = _look_from_outside(draft, role)
    match form.takes:
        case Takes.ROLE:
            everyone = ", ".join(r.name for r in draft.roles)
            if draft.chance(0.5 if name == "outage" else 0.15):
                return everyone, code
            target = node if draft.chance(0.1) else role.name
            return target, code if name == "outage" else Code(draft, role, readable=role.variables)
        case Takes.MESSAGE if draft.chance(0.4):
            kind = draft.choose(draft.messages)
            return kind, _look_from_outside(draft, role, draft.messages[kind])
        case Takes.LABEL:
            labels = (label for r in (draft.top, *draft.roles) for label in r.labels)
            return draft.choose(label for label in labels if label.startswith("call")), code
        case Takes.CONSTANT:
            return "LIMIT in 0..2", code
        case Takes.CODE:
            return draft.choose(role.guarded), code
        case Takes.NOTHING if form.groups and draft.chance(0.3):
            rest = [f"{r.name}.{n + 1}" for r in draft.roles for n in range(r.size)]
            rest.remove(node)
            return f"{{{node}}} | {{{', '.join(rest)}}}", code
    return "", code

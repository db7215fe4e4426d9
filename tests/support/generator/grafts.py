"""Grafts attach a pattern to a variable that a shape already has, so that several analyses meet there.

Some patterns are those of a reduction, such as a refusal or a tally. Others use the variable from one more
place. A graft edits a draft, or raises `Unavailable`.
"""

from __future__ import annotations

from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from tests.support.generator.code import Code
from tests.support.generator.constructs import add_condition
from tests.support.generator.draft import list_values


def _choose_variable(draft, *, is_number=False, hidden=5):
    """Return a role, a variable and its type. Reductions depend on the `hidden` ones, so those weigh more."""
    return draft.choose(
        (role, name, of)
        for role in draft.roles
        for name, of in role.variables.items()
        if list_values(of) and not (is_number and of == "bool")
        for _ in range(hidden if name in role.hidden else 1)
    )


def _declare(draft, owner, of, *, is_observed=True):
    name, storage = draft.name("w"), "stable" if owner.name else "var"
    draft.add(owner, f"{storage} {name}: {of} = {list_values(of)[0]}")
    if is_observed:
        owner.variables[name] = of
        draft.added.append(name)
    return name


def _declare_message(draft, of=""):
    kind = draft.name("Msg")
    draft.declare(f"message {kind}{f'(n: {of})' * bool(of)}")
    return kind


def _add_listener(draft, of, members):
    """Add a role that remembers a value `heard` for the properties, and return its node."""
    role = draft.name("Extra")
    start = list_values(of)[0]
    code = f"stable heard: {of} = {start}\n{members}".replace("heard", name := draft.name("w"))
    draft.declare(f"role {role} {{\n{code}\n}}")
    draft.top.observations += [f"{role}.1.{name} == {value}" for value in list_values(of)]
    return f"{role}.1"


def _write_test(draft, name, of):
    value = draft.choose(list_values(of))
    return f"{name} {draft.choose(('==', '!=') if of == 'bool' else ('==', '<=', '>='))} {value}"


def _write_merge(draft, name, of):
    """A statement that merges `n` into a variable, usually in a way that commutes."""
    joined = f"{name} or n" if of == "bool" else f"max({name}, n)"
    return f"{name} := {draft.choose((joined, joined, joined, 'n'))}"


def add_refusal(draft):
    """A request that is refused once a counter has grown, with an answer that reports the counter."""
    role, name, of = _choose_variable(draft, is_number=True)
    request, refusal = _declare_message(draft), _declare_message(draft, of)
    served = _declare(draft, role, "bool", is_observed=draft.chance(0.5))
    test = f"{name} > {draft.choose(list_values(of)[:2])}"
    answer = f"if {test} {{ reply {refusal}({name}) }} else {{ {served} := true }}"
    draft.add(role, f"on {request} {{ {answer} }}")
    ask = f"start {{ send {request} to {role.name}.1 }}"
    _add_listener(draft, of, f"{ask}\non {refusal}(n) {{ {_write_merge(draft, 'heard', of)} }}")


def add_call(draft):
    """A process that asks for the value of a variable, and waits for the only reply or polls for it."""
    role, name, of = _choose_variable(draft)
    request, answer = _declare_message(draft), _declare_message(draft, of)
    draft.add(role, f"on {request} {{ reply {answer}({name}) }}")
    start, inbox = f"{of} = {list_values(of)[0]}", draft.name("w")
    waits = "", f"receive {{ {answer}(n) {{ got := n }} }}"
    polls = f"var {inbox}: {start}\non {answer}(n) {{ {inbox} := n }}\n", f"got := {inbox}"
    members, take = draft.choose((waits, polls))
    code = f"var got: {start}; send {request} to {role.name}.1; {take}"
    _add_listener(draft, of, f"{members}process {{ {code}; heard := got }}")


def add_helper(draft):
    """A process that changes another node in two synchronous calls, and may stop between them."""
    first, second, client, helper, held = map(draft.name, ("Msg", "Msg", "Extra", "Extra", "w"))
    draft.declare(f"message {first} synchronous\nmessage {second} synchronous")
    take = f"on {first} {{ {draft.choose(('', f'assert not {held}; '))}{held} := true }}"
    code = f"volatile {held}: bool = false\n{take}\non {second} {{ {held} := false }}"
    draft.declare(f"role {helper} {{\n{code}\n}}")
    calls = f"send {first} to {helper}.1; send {second} to {helper}.1"
    draft.declare(f"role {client} {{ process {{ {calls} }} }}")
    draft.declare(f"faults {{ {draft.choose(('crash', 'restart'))} {client} at most 1 }}")
    draft.top.observations.append(f"{helper}.1.{held}")


def add_notification(draft):
    """A node reports a variable once, to a listener that only records it."""
    role, name, of = _choose_variable(draft)
    site = draft.choose(site for site in draft.sites if site.owner is role)
    note, sent = _declare_message(draft, of), _declare(draft, role, "bool", is_observed=False)
    listener = _add_listener(draft, of, f"on {note}(n) {{ {_write_merge(draft, 'heard', of)} }}")
    report = f"if not {sent} {{ {sent} := true; send {note}({name}) to {listener} }}"
    draft.insert(site.node.body.span.end - 1, f"\n{report} ")


def add_voters(draft):
    """Three more nodes raise a counter, vote by vote or as a quorum."""
    role, name, of = _choose_variable(draft, is_number=True)
    vote, high = _declare_message(draft), list_values(of)[-1]
    draft.declare(f"role {draft.name('Extra')}[3] {{ start {{ send {vote} to {role.name}.1 }} }}")
    handlers = (
        *[f"on {vote} {{ {name} := min({high}, {name} + 1) }}"] * 2,
        f"on 2 of {vote} when {name} < {high} {{ {name} := {high} }}",
    )
    draft.add(role, draft.choose(handlers))


def add_access(draft):
    """One more step or hook reads or overwrites a variable."""
    role, name, of = _choose_variable(draft)
    done, test = _declare(draft, role, "bool"), _write_test(draft, name, of)
    head = f"action {draft.name('act')} when not {done}"
    members = (
        f"{head} and {test} {{ {done} := true }}",
        f"{head} {{ {done} := {test} }}",
        f"{head} {{ {done} := true; {name} := {draft.choose(list_values(of))} }}",
        f"on {draft.choose(('crash', 'restart'))} {{ {done} := {test} }}",
    )
    draft.add(role, draft.choose(members))
    draft.relevant_faults.append("restart")


def add_leak(draft):
    """A step publishes a fact about a variable in a top-level one, which another step may test."""
    role, name, of = _choose_variable(draft)
    writer = draft.choose(site for site in draft.sites if site.owner is role)
    shared, test = _declare(draft, draft.top, "bool"), _write_test(draft, name, of)
    write = draft.choose((f"{shared} := {test}", f"if {test} {{ {shared} := true }}"))
    draft.insert(writer.node.body.span.start + 1, f" {write};")
    if not isinstance((reader := draft.choose(draft.sites)).node, ast.Process) and draft.chance(
        0.6
    ):
        add_condition(draft, [reader], draft.choose((shared, f"not {shared}", f"not {shared}")))


def add_gate(draft):
    """A handler waits for a flag, or stops at one, and a step does nothing but change that flag."""
    site = draft.choose(site for site in draft.sites if isinstance(site.node, ast.Handler))
    flag = _declare(draft, draft.choose((site.owner,) * 3 + (draft.top,)), "bool")
    draft.add(site.owner, f"action {draft.name('flip')} when not {flag} {{ {flag} := true }}")
    later = [one for one in draft.sites if one.owner is site.owner and one is not site]
    add_condition(draft, [site], draft.choose((flag, f"not {flag}", f"not {flag}")))
    if draft.chance(0.5) and any(not isinstance(one.node, ast.Process) for one in later):
        add_condition(draft, later, flag)


def add_snapshot(draft):
    """A step records what it saw of a variable, so the final states tell the order of the steps."""
    role, name, of = _choose_variable(draft, hidden=0)
    site = draft.choose(site for site in draft.sites if site.owner is role)
    record = f"{_declare(draft, role, 'bool')} := {_write_test(draft, name, of)}"
    draft.insert(site.node.body.span.start + 1, f" {record};")


def add_handover(draft):
    """One step saves a value. Another moves to a new phase, and uses the value under a test of the phase."""
    role, value = draft.choose(draft.roles), draft.name("x")
    saved, phase = (_declare(draft, role, of, is_observed=False) for of in ("bool", "0..2"))
    save = f"pick {value} in bool; {saved} := {value}; {phase} := 1"
    test = draft.choose(("== 2", "== 2", "!= 1", "> 0"))
    use = f"if {phase} {test} {{ {_declare(draft, role, 'bool')} := {saved} }}"
    order = draft.choose((f"{phase} := 2; {use}",) * 3 + (f"{use}; {phase} := 2",))
    draft.add(role, f"action {draft.name('act')} when {phase} == 0 {{ {save} }}")
    draft.add(role, f"action {draft.name('act')} when {phase} == 1 {{ {order} }}")


def add_scan(draft):
    """Nodes enlist in a top-level set. A step visits all nodes and marks some, and may stop early."""
    site = draft.choose(site for site in draft.sites if site.owner.size > 1)
    role, listed, marked, node = site.owner, draft.name("w"), draft.name("w"), draft.name("x")
    for name in (listed, marked):
        draft.declare(f"var {name}: set<{role.name}> = {{}}")
        role.observations.append(f"p in {name}")
    draft.insert(site.node.body.span.start + 1, f" {listed} += self;")
    mark, test = f"{marked} += {node}", f"if {node} in {listed}"
    visits = f"{test} {{ {mark} }}", f"{test} {{ {mark}; return }}", f"{mark}; {test} {{ return }}"
    scan = f"for {node} in {role.name} {{ {draft.choose(visits)} }}"
    draft.declare(f"action {draft.name('act')} when {marked} == {{}} {{ {scan} }}")


def add_race(draft):
    """Two independent steps of a node send to a listener, whose last value tells the order of arrival."""
    role, note = draft.choose(draft.roles), _declare_message(draft, "0..1")
    listener = _add_listener(
        draft, "0..5", f"on {note}(n) {{ heard := min(5, 2 * heard + n + 1) }}"
    )
    for value in range(2):
        sent = _declare(draft, role, "bool", is_observed=False)
        send = f"{sent} := true; send {note}({value}) to {listener}"
        draft.add(role, f"action {draft.name('act')} when not {sent} {{ {send} }}")


def add_trial(draft):
    """A handler gives a variable another value for a moment, uses it, and restores the old one."""
    site, name, field = draft.choose(_list_compared(draft))
    saved, code = draft.name("x"), Code(draft, site.owner, site.names)
    value = draft.choose((*[f"max({name}, {field})"] * 3, field, "0"))
    uses = (f"assert {name} == {saved}", f"assert {name} - {saved} < 2", "assert $bool", "$step")
    use = code.expand(draft.choose(uses[:1] + uses))
    trial = f"let {saved} = {name}; {name} := {value}; {use}; {name} := {saved}"
    if draft.chance(0.3):
        draft.insert(site.node.body.span.start + 1, f" {trial};")
    else:
        draft.add(site.owner, f"on {site.node.pattern.span.text} {{ {trial} }}")


def _list_compared(draft):
    """Yield each handler with a number of its node and a field that it compares with that number."""
    for site in draft.sites:
        numbers = [n for n, of in site.owner.variables.items() if of != "bool" and list_values(of)]
        for node in inside(site.node):
            if isinstance(node, ast.Binary):
                sides = (node.left.span.text, node.right.span.text)
                pairs = (pair for pair in (sides, sides[::-1]) if pair[0] in numbers)
                yield from ((site, *pair) for pair in pairs if pair[1] in site.names)


GRAFTS = (
    *[add_refusal, add_trial] * 3,
    *[add_access, add_gate, add_call, add_handover, add_scan] * 2,
    add_race,
    add_leak,
    add_snapshot,
    add_notification,
    add_voters,
)

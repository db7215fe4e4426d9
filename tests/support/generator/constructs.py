"""The constructs that are added to a shape. Each is a function that edits a draft."""

from __future__ import annotations

import re

from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.ir.protocol import Detector, NetworkKind
from tests.support.generator import forms
from tests.support.generator.code import Code
from tests.support.generator.draft import STORAGE_CLASSES, Unavailable

#: Each construct stands here as often as its weight says.
CONSTRUCTS = []
MESSAGE_OPTIONS = ("lossy", "signed", "counted", "fair", *(kind.value for kind in NetworkKind))


def construct(weight):
    def register(function):
        CONSTRUCTS.extend([function] * weight)
        return function

    return register


def add_member(draft, *templates, role=None, **known):
    """Add one of the templates to a role, and return the role."""
    role = role or draft.choose(draft.roles)
    draft.add(role, Code(draft, role).expand(draft.choose(templates), **known))
    return role


def _write_pattern(draft, kind):
    """Return a pattern that binds all fields of a message, and their types."""
    names = {draft.name("f"): of for of in draft.messages[kind].values()}
    return f"{kind}({', '.join(names)})" if names else kind, names


# ---------------------------------------------------------------- changes to the shape's code


@construct(8)
def add_statement(draft):
    site = draft.choose(draft.sites)
    _insert_statement(draft, site, Code(draft, site.owner, site.names).expand("$step"))


def _insert_statement(draft, site, statement):
    block = draft.choose(part for part in inside(site.node) if isinstance(part, ast.Block))
    if block.items and draft.chance(0.6):
        draft.insert(draft.choose(block.items).span.end, f"; {statement}")
    else:
        draft.insert(block.span.start + 1, f" {statement};")


@construct(6)
def add_condition(draft, sites=None, template="$bool", **known):
    site = draft.choose(s for s in sites or draft.sites if not isinstance(s.node, ast.Process))
    condition, guard = Code(draft, site.owner, site.names).expand(template, **known), site.node.when
    if guard is None:
        draft.sites.remove(site)  # its outline does not show the guard
        draft.insert(site.node.body.span.start, f"when {condition} ")
    elif draft.chance(0.5):
        draft.insert(guard.span.start, f"{condition} and ")
    elif any(isinstance(node, ast.Quantified | ast.Conditional) for node in inside(guard)):
        raise Unavailable  # a condition after it could be read as a part of it
    else:
        draft.insert(
            site.node.body.span.start, f"{draft.choose(('and', 'and', 'or'))} {condition} "
        )


@construct(3)
def guard_arm(draft):
    """A guard on a quorum or a timeout in a `receive`."""
    site, arm = draft.choose(
        (site, node)
        for site in draft.sites
        for node in inside(site.node)
        if isinstance(node, ast.Collect | ast.TimeoutArm) and not node.when
    )
    condition = Code(draft, site.owner).expand("$bool")
    draft.sites.remove(site)  # its outline does not show the guard
    draft.insert(arm.body.span.start, f"when {condition} ")


@construct(9)
def add_variable(draft):
    """A variable of any type, which one step changes and another tests."""
    site, of = draft.choose(draft.sites), draft.choose(forms.TYPES)
    name = Code(draft, site.owner).declare_changing(of)
    tests = [form for form in forms.EXPRESSIONS["bool"] if re.search(rf"@{of}\b", form)]
    add_condition(draft, [site], draft.choose([*tests, f"@{of} == ${of}"]), **{of: name})


@construct(4)
def break_symmetry(draft):
    """Code that depends on the order or names of a role's nodes, or that only seems to."""
    site = draft.choose(site for site in draft.sites if site.owner.size > 1)
    code, name = Code(draft, site.owner, site.names), site.owner.name
    template = draft.choose(forms.ORDER_DEPENDENT).replace("$first", f"{name}.1")
    _insert_statement(draft, site, code.expand(template))


@construct(1)
def add_errors(draft):
    """Code that throws one of several errors, and the arms that catch them."""
    draft.declare("enum Error { too_busy, not_there }")
    site = draft.choose(draft.sites)
    risk = "if $bool { throw too_busy }; $step; if $bool { throw not_there }"
    arms = draft.choose(("catch too_busy, not_there", "catch not_there { $step } catch"))
    statement = Code(draft, site.owner, site.names).expand(f"try {{ {risk} }} {arms} {{ $step }}")
    draft.insert(site.node.body.span.start + 1, f" {statement};")


@construct(1)
def add_label(draft):
    """A statement that can throw."""
    label, site = draft.name("call"), draft.choose(draft.sites)
    call = draft.choose(("@int := $int", "@bool := true", "@int := successor(@int)"))
    template = draft.choose((f"try {{ {label}: {call} }} catch {{ $step }}", f"{label}: {call}"))
    statement = Code(draft, site.owner, site.names).expand(template)
    draft.insert(site.node.body.span.start + 1, f" {statement};")
    site.owner.labels.append(label)
    draft.relevant_faults += ["fail", "lose reply of"]


@construct(3)
def add_event(draft):
    """An event that several steps emit. Its arguments can fail, like any expression."""
    name, of = draft.name("ev"), draft.choose(("int", "bool", "option", "set", "record", "enum"))
    sites = [site for site in draft.sites if site.owner.name]
    for site in [draft.choose(sites) for _ in range(draft.rng.randint(1, 3))]:
        code = Code(draft, site.owner, site.names)
        _insert_statement(draft, site, code.expand(f"emit {name}(${of}, self)"))
    draft.declare(f"event {name}(value: {code.expand(forms.TYPES[of].text)}, by: Node)")


@construct(1)
def add_ghost(draft):
    site, name = draft.choose(draft.sites), draft.name("g")
    value = Code(draft, site.owner, site.names).expand("$int")
    draft.add(site.owner, f"ghost {name}: 0..2 = 0")
    draft.insert(site.node.body.span.start + 1, f" {name} := {value};")
    prefix = "p." * bool(site.owner.name)
    site.owner.observations += [f"{prefix}{name} == {n}" for n in range(3)]


@construct(1)
def add_buffered(draft):
    """Return the role that gets the variable."""
    site = draft.choose(site for site in draft.sites if site.owner.name)
    writes = {
        "int": "@int := $int",
        "seq": "if @seq.len < 2 { @seq += $bit }",
        "map": "@map[$bit] := $int; @map[$bit] := $int",
    }
    code, of = Code(draft, site.owner, site.names), draft.choose(writes)
    name = code.declare(of, "buffered")
    write = writes[of]
    sync = draft.choose(("sync", f"sync {name}", "if $bool { sync }"))
    statements = code.expand(f"{write}; {sync}", **{of: name})
    draft.insert(site.node.body.span.start + 1, f" {statements};")
    draft.relevant_faults += ["restart", "outage"]
    return site.owner


def add_hazard(draft):
    """An expression that fails for one value, in a place where its result makes no difference."""
    site = draft.choose(draft.sites)
    place = draft.choose(("guard", "guard", "let", "handler", "handler"))
    if place == "handler" and site.owner.handles:
        pattern, names = _write_pattern(draft, draft.choose(site.owner.handles))
        test = Code(draft, site.owner, names).write_hazard()
        draft.add(site.owner, f"on {pattern} {{ let {draft.name('x')} = {test} }}")
    elif place == "guard" and not isinstance(site.node, ast.Process):
        add_condition(draft, [site], Code(draft, site.owner, site.names).write_hazard())
    else:
        test = Code(draft, site.owner, site.names).write_hazard()
        _insert_statement(draft, site, f"let {draft.name('x')} = {test}")


# ---------------------------------------------------------------- steps


@construct(4)
def add_action(draft):
    owner, name = draft.choose([*draft.roles * 3, draft.top]), draft.name("act")
    kind = draft.choose(
        ("action", "fair action", "strong fair action", "timeout")[: 3 + bool(owner.name)]
    )
    templates = [
        f"{kind} {name} when $bool {{ $step }}",
        f"{kind} {name} when $bool {{ $step; $step }}",
        f"{kind} {name}(X in 0..2 where X != $int) when $bool {{ @int := X }}",
    ]
    add_member(draft, *templates, role=owner)
    owner.guarded.append(name)


@construct(1)
def add_initialisation(draft):
    if draft.chance(0.3):
        add_member(draft, "init { either { @int := 1 } or { $step } }", role=draft.top)
    else:
        add_member(
            draft, "start { @int := $int }", "on start { $step }", "on start { $step; $step }"
        )


@construct(2)
def add_component(draft):
    """A channel from one role to another or to itself, directly or inside a second component."""
    site = draft.choose(site for site in draft.sites if site.owner.name)
    sender, receiver = site.owner, draft.choose(draft.roles)
    name, of = draft.name("link"), draft.choose(("Link", "Wrapped"))
    draft.declare(forms.COMPONENTS)
    use = f"use {name}: {of}<{sender.name}, {receiver.name}, 0..2> {{ const COPIES = 1 }}"
    for role in {role.name: role for role in (sender, receiver)}.values():
        draft.add(role, use)
    add_member(
        draft, f"on {name}.take(X) {{ @int := X }}", f"on {name}.take {{ $step }}", role=receiver
    )
    _insert_statement(draft, site, Code(draft, sender, site.names).expand(f"{name}.give($int)"))
    sender.observations += [f"p.{name}.{'inner.' * (of == 'Wrapped')}used"]
    draft.relevant_faults += ["lose", "restart"]


@construct(1)
def add_transaction(draft):
    """A transaction on two joined instances, which updates a ghost and may be rolled back."""
    first, second, step, spy = (draft.name(stem) for stem in ("book", "book", "use_book", "kept"))
    draft.declare(forms.LEDGER)
    draft.declare(f"use {first}: Ledger<0..2>\nuse {second}: Ledger<bool> with {first}")
    draft.declare(f"ghost {spy}: 0..2 = 0")
    update = draft.rng.choice(
        (
            f"{spy} := $int",
            f"atomic {{ {spy} := $int }}",
            f"on commit of {first} {{ {spy} := $int }}",
            f"on commit of {second} {{ if {spy} == 0 {{ {spy} := $int }} }}",
        )
    )
    body = (
        f"{first}.start(); {first}.stage($int); {update}; if $bool {{ throw }};"
        f" {second}.stage($bool); {second}.finish()"
    )
    role = add_member(
        draft,
        f"action {step} when $bool {{ {body} }}",
        f"process {step} {{ try {{ {body} }} catch {{ $step }} }}",
    )
    role.observations += [spy, f"{first}.saved"]
    draft.relevant_faults += ["crash", "restart"]


@construct(2)
def add_service(draft):
    """Calls of a component that all roles share. Those of `exchange` make threads of their callers."""
    name, step = draft.name("cell"), draft.name("use_cell")
    draft.declare(forms.SERVICE)
    draft.declare(f"use {name}: Cell")
    draft.relevant_faults += ["lose", "duplicate"]
    role = add_member(
        draft,
        f"action {step} when $bool {{ @int := {name}.swap($int) }}",
        f"action {step}(X in 0..2) when $bool {{ if {name}.exchange(X) == 1 {{ $step }} }}",
        f"action {step} when $bool {{ try {{ {name}.swap(1); $step }} or {{ require $bool }} }}",
        f"timeout[2] {step} when {name}.content == 0 {{ {name}.exchange(1) }}",
        f"process {step} {{ try {{ let X = {name}.exchange($int); @int := X }} catch {{ $step }} }}",
        f"on restart {{ {name}.exchange(2) }}",
        f"timeout[2] {step} when $bool {{ $step; atomic {{ if $bool {{ return }}; $step }}; $step }}",
        f"strong fair action {step}(X in 0..1) when $bool {{ @int := X; await $bool }}",
    )
    if role.handles:
        pattern, names = _write_pattern(draft, draft.choose(role.handles))
        head = f"on{draft.choose(('', '[2]', '[2]'))} {pattern}"
        draft.add(
            role, Code(draft, role, names).expand(f"{head} {{ {name}.exchange($int); $step }}")
        )
    draft.relevant_faults += ["restart", "crash"]


@construct(2)
def add_hook(draft):
    add_member(
        draft,
        "on crash { @int := $int }",
        "on restart { $step }",
        "on restart when $bool { $step }",
    )
    draft.relevant_faults += ["restart", "restart", "crash", "outage"]


@construct(2)
def add_process(draft):
    label, lock = draft.name("here"), draft.name("guard")
    head = draft.choose(("process", "process", "process", f"process {draft.name('thread')}[2]"))
    body = draft.choose(
        (
            f"$step; {label}: $step",
            f"await $bool; {label}: $step; $step",
            f"loop {{ {label}: $step; if $bool {{ break }} }}",
            f"loop {{ await $bool; {label}: $step; $step }}",
            f"while $bool {{ $step }}; {label}: if $bool {{ stop }}; $step",
            f"either {{ await $bool }} or {{ $step }}; {label}: $step",
            f"lock {lock} {{ {label}: $step }}",
            f"lock {lock} shared {{ {label}: $step }}",
        )
    )
    role = add_member(draft, f"{head} {{ {body} }}")
    if lock in body:
        kind = "rwlock" if "shared" in body else "mutex"
        if draft.chance(0.5):
            draft.declare(f"var {lock}: {kind}")
        else:
            draft.add(role, f"{draft.choose(STORAGE_CLASSES)} {lock}: {kind}")
    role.observations += [f"p.at({label})", "p.finished"]


# ---------------------------------------------------------------- messages


@construct(3)
def add_handler(draft, role=None, kind=None):
    """Another receiver of a message."""
    role = role or draft.choose(r for r in draft.roles if r.handles)
    pattern, names = _write_pattern(draft, kind or draft.choose(role.handles))
    templates = (
        f"on {pattern} {{ $step }}",
        f"on {pattern} {{ let X = $int }}",
        f"on {pattern} from X{draft.choose(('', ' in Node'))} when $bool {{ $step }}",
        f"on {draft.choose('12')} of {pattern} when not @bool {{ @bool := true; $step }}",
        f"process {{ receive {{ {pattern} {{ $step }} timeout {{ skip }} }} }}",
    )
    draft.add(role, Code(draft, role, names).expand(draft.choose(templates[: 4 + (not names)])))


@construct(3)
def add_quorum(draft):
    """A quorum whose size is computed, in a handler or as a guarded arm of a `receive`."""
    role = draft.choose(r for r in draft.roles if r.handles)
    kind, flag = draft.choose(role.handles), "@bool := true"
    size = draft.choose(("1", "2", "all", "quorum", "@set.len", "count(@set) + 1", "max(@int, 1)"))
    quorum = f"{size} of {kind} as X when {draft.choose(('$bool', 'X.len > @int'))}"
    add_member(
        draft,
        f"on {size} of {kind} when not @bool {{ {flag}; $step }}",
        f"process {{ receive {quorum} {{ {flag} }} }}",
        f"process {{ receive {{ {quorum} {{ {flag} }} timeout when $bool {{ $step }} }} }}",
        role=role,
    )


@construct(3)
def add_message(draft, option=None):
    kind, sender, receiver = draft.name("M"), draft.choose(draft.roles), draft.choose(draft.roles)
    of = draft.choose(("", "", "bool", "0..2"))
    option = option or draft.choose(("", *MESSAGE_OPTIONS))
    draft.messages[kind] = {"n": of} if of else {}
    owner = draft.choose((draft.top, draft.top, receiver))
    draft.add(owner, f"message {kind}{f'(n: {of})' * bool(of)} {option}")
    receiver.handles.append(kind)
    add_handler(draft, receiver, kind)
    verb = "send" if receiver.size == 1 else "broadcast"
    send = f"{verb} {Code(draft, sender).write_message(kind)} to {receiver.name}"
    once = f"{draft.choose(('action', 'timeout'))} {draft.name('emit')}"
    draft.spare_variables += 1
    add_member(draft, f"{once} when not @bool {{ @bool := true; {send} }}", role=sender)
    if option == "signed":
        message = Code(draft, receiver).write_message(kind)
        check = f"action {draft.name('verify')} when signed({message}, {sender.name}) {{ $step }}"
        add_member(draft, check, role=receiver)
        draft.relevant_faults += ["byzantine", "corrupt"]


@construct(3)
def add_message_option(draft):
    node = draft.choose(
        d for d in draft.declarations if isinstance(d, ast.Message) and not d.options
    )
    draft.insert(node.span.end, f" {draft.choose(MESSAGE_OPTIONS)}")


@construct(2)
def set_network(draft, kinds=tuple(kind.value for kind in NetworkKind)):
    if not draft.messages or "\nnetwork " in draft.text:
        raise Unavailable
    draft.declare(f"network {draft.choose(kinds)}")


# ---------------------------------------------------------------- time and failure detectors


@construct(1)
def add_delay_bound(draft):
    if draft.chance(0.5):
        add_message(draft, "delay at most 1")
    else:
        set_network(draft, ("unordered delay at most 1", "fifo delay at most 1"))
    draft.relevant_faults += ["delay", "pause"]


@construct(2)
def add_timer(draft):
    name, step = draft.name("t"), draft.name("expire")
    kind, storage = draft.choose(("deadline", "timeout")), draft.choose(("", "", "stable "))
    role = add_member(
        draft,
        f"{storage}timer {name}: 0..1 = 1\n{kind} {step} when {name} == 0 {{ {name} := 1; @int := $int }}",
        f"{storage}timer {name}: option<0..2> = some({draft.choose('12')})\n"
        f"{kind} {step} when {name} == some(0) {{ {name} := none; @int := $int }}",
        f"{storage}timer {name}: map<0..1, 0..1> = [0: 0, 1: 1]\n"
        f"{kind} {step}(X in 0..1) when {name}[X] == 0 {{ {name}[X] := 1; @int := X }}",
    )
    role.guarded.append(step)
    draft.relevant_faults += ["drift", "pause", "slow"]


@construct(1)
def add_clock(draft):
    name, drift = draft.name("clock"), draft.choose(("", "", " drift at most 1"))
    step = f"timeout {draft.name('ring')} when {name} >= 1 and not @bool {{ @bool := true; $step }}"
    role = add_member(draft, f"clock {name}: 0..2{drift}\n{step}")
    role.observations += [f"p.{name} == {n}" for n in range(3)]
    draft.relevant_faults.append("drift")


@construct(1)
def add_detector(draft):
    watched = draft.choose(draft.roles).name
    guard = f"when exists X in {watched}: suspects(X)"
    role = add_member(draft, f"timeout {draft.name('react')} {guard} {{ $step }}")
    role.observations.append(f"(exists q in {watched}: p.suspects(q))")
    if "\ndetector " not in draft.text:
        draft.declare(f"detector {draft.choose(Detector).value}")
    draft.relevant_faults += ["crash", "restart"]


@construct(1)
def add_constant(draft):
    add_member(draft, f"action {draft.name('act')} when @int == LIMIT {{ $step }}")
    draft.relevant_faults.append("misconfigure")


@construct(2)
def add_nested_pattern(draft):
    """A message with options and tuples, and a receiver that takes them apart."""
    sender, receiver, kind = draft.choose(draft.roles), draft.choose(draft.roles), draft.name("M")
    options = draft.choose(("", "", "", " fifo", " counted", " fair"))
    draft.add(draft.top, f"message {kind}(content: option<(option<0..2>, {sender.name})>){options}")
    content = (
        f"if $bool then some((@option, self)) else {draft.choose(('none', 'some((none, self))'))}"
    )
    send = f"broadcast {kind}({content}) to {receiver.name}"
    add_member(
        draft,
        f"action {draft.name('tell')} when not @bool {{ @bool := true; {send} }}",
        role=sender,
    )
    add_member(
        draft,
        f"on {kind}(some((some(X), _))) {{ @int := X }}",
        f"on {kind}(some((some(X), == Y))) from Y when X > @int {{ @int := X; $step }}",
        f"on {kind}(some((== @option | none, _))) {{ $step }}",
        f"on {draft.choose('12')} of {kind}(some((some(X), _))) {{ @int := X }}",
        f"on {draft.choose('12')} of {kind}(some((some(== @int), _))) {{ $step }}",
        f"process {{ receive {{ {kind}(some((some(X), _))) {{ $step; @int := X }} timeout {{ skip }} }} }}",
        role=receiver,
    )

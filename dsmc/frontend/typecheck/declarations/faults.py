"""The `faults` block: each line is sorted by the fault's form."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.declarations import properties
from dsmc.frontend.typecheck.elsewhere import a_fault
from dsmc.frontend.typecheck.expansion.threads import Task
from dsmc.frontend.typecheck.expressions import assumptions, constants, misconfigured
from dsmc.frontend.typecheck.scope import CONSTANT, Mode, Scope, role_env
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.access import reads_state, uses_enabled
from dsmc.ir.faults import (
    CASCADE,
    DELAY,
    DRIFT,
    FAULTS,
    MISCONFIGURE,
    MUTATE,
    REPLAYING,
    SEPARATELY,
    SERVERS,
    TOGETHER,
    TORN,
    UNTORN,
    FaultForm,
    Takes,
)
from dsmc.ir.names import FROM, NETWORK, SELF, TO, own
from dsmc.ir.protocol import Fault, MessageDecl, NetworkKind


def list_mutated(block: ast.Faults | None) -> frozenset[str]:
    """Return the words that follow `mutate`. Code is checked before the faults, and needs them."""
    clauses = (c for c in (block.clauses if block else ()) if isinstance(c, ast.FaultClause))
    lines = ([part.text for part in c.parts if isinstance(part, ast.Word)] for c in clauses)
    return frozenset(word for words in lines if words[:1] == [MUTATE] for word in words[1:])


def check_faults(scope: Scope, written: ast.Faults | None) -> tuple[Fault, ...]:
    """The faults that may happen."""
    found: list[Fault] = []
    for number, clause in enumerate(written.clauses if written else (), start=1):
        faults = list(_clause(scope, clause)) if isinstance(clause, ast.FaultClause) else []
        found += [replace(f, shared=number) for f in faults] if len(faults) > 1 else faults
    return tuple(found)


def _clause(scope: Scope, clause: ast.FaultClause) -> Iterator[Fault]:
    """Yield a fault for each target of a line."""
    words = [p for p in clause.parts if isinstance(p, ast.Word)]
    name, rest = _named(words)
    if name is None:
        first = words[0] if words else clause
        said = words[0].text if words else ""
        scope.unknown(said, first.span, "fault", _names(), help=a_fault(said))
        return
    form = FAULTS[name]
    if second := _find_second_fault(scope, form, rest):
        message, help = f"`{second.text}` begins another fault", "separate faults with `;`"
        scope.problems.add("D405", second.span, message, help=help)
        return
    targets, rest = _split_targets(form, rest)
    flags = _flags(scope, name, form, rest) or frozenset()
    line = Fault(name, None, "", "", _limit(scope, clause), flags, _groups(scope, form, clause))
    for word in words:
        if word.node and not (word in targets and form.takes is Takes.ROLE and name != "outage"):
            help = "restrict the fault with a condition: `when …`"
            scope.problems.add("D405", word.span, f"`{name}` cannot name a node here", help=help)
    if not targets and form.takes not in (Takes.NOTHING, Takes.MESSAGE):
        help = form.doc
        if form.takes is Takes.ROLE and scope.roles:
            help = f"write `{name} {scope.roles[0].name} at most 1`"
        scope.problems.add(
            "D405", _first(clause, name), f"`{name}` needs {form.takes.value}", help=help
        )
        return
    if not _check_clauses(scope, line, clause):
        return
    aimed = [(f, clause.span.to(word.span)) for word in targets for f in _aim(scope, line, word)]
    for fault, span in aimed if targets else [(line, clause.span)]:
        when = x.conjunction([fault.when, _condition(scope, fault, clause.when)])
        fault = replace(fault, when=when, argument=_argument(scope, fault, clause))
        yield fault.at(span if len(targets) > 1 else clause.span)


def _split_targets(form: FaultForm, words: list[ast.Word]) -> tuple[list[ast.Word], list[ast.Word]]:
    """Split words into a comma-separated list of targets and what follows it."""
    if not words or form.takes is Takes.NOTHING or words[0].text in form.words:
        return [], words
    end = 1
    while end + 1 < len(words) and words[end].text == ",":
        end += 2
    return words[:end:2], words[end:]


def _condition(scope: Scope, fault: Fault, written: ast.Expr | None) -> x.Expr:
    """`when …` can read what a property can, and the node or message that the fault strikes."""
    env = properties.PROPERTY
    if fault.role and fault.name != "outage":
        env = role_env(fault.role, Mode.PROPERTY)
    is_component = (fault.name, fault.message) in scope.fault_handlers
    if FAULTS[fault.name].takes is Takes.MESSAGE and not is_component:
        env = env.bind("from", x.Local(FROM, scope.node_type()))
        env = env.bind("to", x.Local(TO, scope.node_type()))
        for name, of in scope.fields[fault.message].types.items() if fault.message else ():
            env = env.bind(name, x.Local(own(f"field.{name}"), of))
    with scope.unit():
        condition = expressions.guard(scope, written, env)
    if written and any(isinstance(e, x.Global) and e.name == NETWORK for e in x.walk(condition)):
        help = "for a crash under load, use `cascade`"
        scope.problems.add("D405", written.span, "a fault cannot depend on `network`", help=help)
    if written and uses_enabled([condition]):
        help = "repeat the action's guard, or share it as a `fun`"
        scope.problems.add("D405", written.span, "a fault cannot depend on `enabled`", help=help)
    return x.renamed(condition, {name: own(f"fault.{name}") for name in x.bound_in(condition)})


def _has_clocks(scope: Scope) -> bool:
    members = (m for of in scope.role_members.values() for m in of.values())
    return scope.has_durations or any(isinstance(m.node, ast.Clock | ast.Timer) for m in members)


def _names() -> list[str]:
    return sorted({word for name in FAULTS for word in (name.split()[0], name)})


def _first(written: ast.FaultClause, name: str) -> Span:
    """The place of the words that name the fault."""
    last = [p for p in written.parts if isinstance(p, ast.Word)][len(name.split()) - 1]
    return written.span.to(last.span)


def _find_second_fault(scope: Scope, form: FaultForm, words: list[ast.Word]) -> ast.Word | None:
    """Return the first word that names a fault, and can be neither a target nor a flag of this one."""
    flags, code = " ".join(form.words).split(), dict(_find_guarded(scope))
    instances = (instance for _, instance in scope.fault_handlers)
    taken = {*flags, *code, *instances, *scope.declared, *scope.all_labels}
    taken |= {message.name for message in scope.messages}
    return next(
        (w for n, w in enumerate(words) if w.text not in taken and _named(words[n:])[0]), None
    )


def _named(words: list[ast.Word]) -> tuple[str | None, list[ast.Word]]:
    """The fault that the first words name (the longest that fits), and the words after."""
    for count in (3, 2, 1):
        name = " ".join(w.text for w in words[:count])
        if name in FAULTS and len(words) >= count:
            return name, words[count:]
    return None, words


def _limit(scope: Scope, clause: ast.FaultClause) -> int | None:
    limits = [p for p in clause.parts if isinstance(p, ast.AtMost)]
    if len(limits) > 1:
        scope.problems.add("D405", limits[1].span, "a fault can have only one `at most` limit")
    return constants.count(scope, limits[0].limit, "at most", 0) if limits else None


def _aim(scope: Scope, line: Fault, word: ast.Word) -> Iterator[Fault]:
    """Yield the fault of a line for one target; for a constant or code, once per role that has it."""
    owners: list[t.Role | None] = []
    match FAULTS[line.name].takes:
        case Takes.ROLE:
            yield from _aim_at_role(scope, line, word)
        case Takes.MESSAGE:
            instances = (instance for name, instance in scope.fault_handlers if name == line.name)
            if _known(scope, word, "message", [*(m.name for m in scope.messages), *instances]):
                yield replace(line, message=word.text)
        case Takes.LABEL if _known(scope, word, "label", scope.all_labels):
            owners = [None]
        case Takes.CONSTANT:
            known = [n for n, d in scope.declared.items() if isinstance(d.node, ast.Const)]
            if _known(scope, word, "constant", known):
                owners += misconfigured.find_readers(scope, word)
        case Takes.CODE:
            guarded = dict.fromkeys(_find_guarded(scope))
            _known(scope, word, "guarded handler or action", [name for name, _ in guarded])
            owners = [role for name, role in guarded if name == word.text]
    yield from (replace(line, role=role, label=word.text) for role in owners)


def _aim_at_role(scope: Scope, line: Fault, word: ast.Word) -> Iterator[Fault]:
    role = next((role for role in scope.roles if role.name == word.text), None)
    if role is None:
        scope.unknown(word.text, word.span, "role", [r.name for r in scope.roles], few=True)
    elif word.node is None:
        yield replace(line, role=role)
    else:
        written = ast.Numbered(ast.Name(ast.Ident(word.text)), word.node.value).at(word.span)
        node = expressions.infer(scope, written, CONSTANT)
        yield replace(line, role=role, when=x.equal(x.Local(SELF, role), node))


def _find_guarded(scope: Scope) -> Iterator[tuple[str, t.Role | None]]:
    """Yield the name and the role of each action, timeout and plain handler that has a guard."""
    for name, declared in scope.declared.items():
        node, role = declared.node, next((r for r in scope.roles if r.name == name), None)
        for member in node.members if isinstance(node, ast.Role) else (node,):
            code = member.trigger if isinstance(member, Task) else member
            if isinstance(code, ast.Action | ast.Timeout | ast.Handler) and code.when:
                yield (
                    code.pattern.message if isinstance(code, ast.Handler) else code.name.text,
                    role,
                )


def _known(scope: Scope, word: ast.Word, what: str, known: list[str]) -> bool:
    if word.text not in known:
        instance = word.text.rpartition(".")[0] or word.text
        own = [f"`{name}`" for name in known if name.rpartition(".")[0] == instance]
        help = f"`{instance}` has {' and '.join(own)}" if own else ""
        scope.unknown(word.text, word.span, what, known, help=help)
    return word.text in known


def _flags(scope: Scope, name: str, form: FaultForm, rest: list[ast.Word]) -> frozenset[str] | None:
    """The words added to a fault."""
    found: set[str] = set()
    while rest:
        flag = _flag(form, rest)
        if flag is None:
            allowed = " or ".join(f"`{w}`" for w in (*form.words, "at most 1"))
            message = f"`{rest[0].text}` is not allowed after `{name}`"
            help = f"it may be followed by {allowed}"
            scope.problems.add("D405", rest[0].span, message, help=help)
            return None
        found.add(flag)
        if found >= {TORN, UNTORN}:
            message = f"a fault cannot be both `{TORN}` and `{UNTORN}`"
            scope.problems.add("D405", rest[0].span, message, help="remove one of the two")
            return None
        rest = rest[len(flag.split()) :]
    return frozenset(found)


def _flag(form: FaultForm, words: list[ast.Word]) -> str | None:
    """What the first words add to a fault."""
    for flag in form.words:
        said = flag.split()
        if [w.text for w in words[: len(said)]] == said:
            return flag
    return None


def _groups(scope: Scope, form: FaultForm, clause: ast.FaultClause) -> tuple[frozenset[int], ...]:
    written = [p for p in clause.parts if isinstance(p, ast.Groups)]
    if not written:
        return ()
    if not form.groups:
        scope.problems.add("D405", written[0].span, "only a partition takes groups of nodes")
        return ()
    groups = properties.split(scope, written[0])
    if len(groups) < 2:
        scope.problems.add(
            "D405", written[0].span, "a partition needs at least two groups", help="`{1, 2} | {3}`"
        )
    return groups


def _check_clauses(scope: Scope, line: Fault, clause: ast.FaultClause) -> bool:
    """Report an `over`, `in` or `when` that is missing or out of place. Return False if there is one."""
    name, errors = line.name, []
    for kind, wanted, example in (
        (ast.Over, CASCADE, "over 2"),
        (ast.Within, MISCONFIGURE, "in 1..3"),
    ):
        parts = [part for part in clause.parts if isinstance(part, kind)]
        if parts and name != wanted:
            errors.append(
                (parts[0].span, f"this clause applies to `{wanted}`, not to `{name}`", "")
            )
        elif name == wanted and len(parts) != 1:
            errors.append((clause.span, f"`{name}` needs one clause such as `{example}`", ""))
    if SERVERS in line.flags and line.groups:
        message = f"`{name} servers` tries every split of the servers, so it takes no groups"
        errors.append((clause.span, message, "remove either `servers` or the groups"))
    if TOGETHER in line.flags and SEPARATELY in line.flags:
        message = f"`{TOGETHER}` contradicts `{SEPARATELY}`"
        errors.append((clause.span, message, "to allow both kinds of outage, write two lines"))
    if name == DRIFT and not _has_clocks(scope):
        help = "declare one in a role: `clock now: 0..8`"
        errors.append((clause.span, "`drift` requires a role with a clock or a timer", help))
    if clause.when and name == DRIFT:
        errors.append((clause.when.span, "`drift` takes no condition", ""))
    if clause.when and name in ("duplicate", "reorder") and line.limit is None:
        errors.append((clause.span, f"`{name}` with a condition needs a budget", "add `at most 1`"))
    for span, message, help in errors:
        scope.problems.add("D405", span, message, help=help)
    return not errors


def _argument(scope: Scope, fault: Fault, clause: ast.FaultClause) -> x.Expr:
    for part in clause.parts:
        match part:
            case ast.Over(value):
                return x.number(constants.count(scope, value, "over", 0))
            case ast.Within(domain):
                return misconfigured.check_values(scope, fault.label, domain)
    return fault.argument


def _check_timed(scope: Scope, messages: tuple[MessageDecl, ...], found: tuple[Fault, ...]) -> None:
    """Unlimited duplication merges copies, which is wrong where their number or age matters."""
    counts = any(m.delay for m in messages) or any(fault.name == CASCADE for fault in found)
    for fault in found:
        if fault.name == "duplicate" and fault.limit is None and counts:
            message = "with bounded delay or `cascade`, `duplicate` needs a budget"
            scope.problems.add("D405", fault.span, message, help="add `at most 1`")
        meant = (m for m in messages if fault.message in ("", m.kind.name))
        if fault.name == DELAY and not any(m.delay for m in meant):
            message = "without a delay bound, any message can already be delayed arbitrarily"
            help = "remove this fault, or declare a bound: `network unordered delay at most 2`"
            scope.problems.add("D405", fault.span, message, help=help)


def _check_joint_outages(
    scope: Scope, messages: tuple[MessageDecl, ...], found: tuple[Fault, ...]
) -> None:
    """An outage within a synchronous handler cannot end the step of its caller, so runs would be missing."""
    if not any(message.network is NetworkKind.SYNCHRONOUS for message in messages):
        return
    lines = {fault.shared: fault for fault in found if fault.shared and TOGETHER in fault.flags}
    for fault in lines.values():
        if "between steps" not in fault.flags:
            message = "with synchronous messages, an outage of several roles cannot interrupt steps"
            help = "add `between steps`, or use another kind of network"
            scope.problems.add("D405", fault.span, message, help=help)


def _check_conditional_outages(scope: Scope, found: tuple[Fault, ...]) -> None:
    """Refuse a condition on the state if the nodes of an outage may stop one after the other.

    It would be tested at the first stop. The runs in which it becomes true only before the last stop
    would then be missing.
    """
    lines: dict[object, list[Fault]] = {}
    for fault in found:
        if fault.name == "outage" and "between steps" not in fault.flags:
            line = fault.shared if TOGETHER in fault.flags else None
            lines.setdefault(line or (fault.span, fault.role), []).append(fault)

    for faults in lines.values():
        nodes = sum(fault.role.size for fault in faults if fault.role)
        if nodes > 1 and reads_state(faults[0].when):
            message = "an outage that interrupts the steps of several nodes cannot have a condition"
            help = "remove the `when` to check every run, or write `between steps` before it"
            scope.problems.add("D405", faults[0].span, message, help=help)


def _track_replays(
    scope: Scope, messages: tuple[MessageDecl, ...], found: tuple[Fault, ...]
) -> None:
    """A node that replays needs a record of all that has been signed."""
    signed = [m.kind for m in messages if m.signed]
    for fault in [fault for fault in found if REPLAYING in fault.flags][:1]:
        for kind in signed:
            assumptions.track_signatures(scope, kind, fault.span)
        if not signed:
            help = "declare a message `signed`; `forging` covers replays of all other messages"
            scope.problems.add(
                "D530", fault.span, "there is no signed message to replay", help=help
            )


def check_in_flight(
    scope: Scope, messages: tuple[MessageDecl, ...], found: tuple[Fault, ...]
) -> None:
    """Report what cannot happen: on a synchronous network no message is ever in flight, and only a
    queue has an order.
    """
    _check_timed(scope, messages, found)
    _check_joint_outages(scope, messages, found)
    _check_conditional_outages(scope, found)
    _track_replays(scope, messages, found)
    known = {m.kind.name: m for m in messages}
    struck = [(m.span, [m], "be lost") for m in messages if m.lossy]
    struck += [
        (
            Span(fault.span.source, fault.span.start, fault.span.start + len(fault.name)),
            [known[fault.message]] if fault.message else list(messages),
            FAULTS[fault.name].verb,
        )
        for fault in found
        if FAULTS[fault.name].verb
        and not any(n == fault.name and fault.message in ("", of) for n, of in scope.fault_handlers)
    ]
    for span, meant, what in struck:
        if meant and all(m.network is NetworkKind.SYNCHRONOUS for m in meant):
            scope.problems.add(
                "D405", span, f"a synchronous network has no messages in flight, so none can {what}",
                help="use another kind of network, or disconnect nodes with `partition`",
            )  # fmt: skip
        elif meant and what == "be reordered" and all(m.network is not _QUEUE for m in meant):
            scope.problems.add(
                "D405", span, "an unordered network already delivers messages in any order",
                help="remove this fault, or use `network fifo`",
            )  # fmt: skip


_QUEUE = NetworkKind.FIFO

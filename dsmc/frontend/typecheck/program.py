"""A whole spec: files are declared together, then checked part by part, into a `Program`."""

from __future__ import annotations

from dsmc.base.diagnostics import Diagnostic, Mistakes, Problems
from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import NOWHERE, Span
from dsmc.frontend.sizes import limit_size
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed, list_files
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck import expressions, statements
from dsmc.frontend.typecheck.declarations import (
    components,
    faults,
    histories,
    properties,
    protocol,
    refinement,
    roles,
)
from dsmc.frontend.typecheck.declarations.declare import declare
from dsmc.frontend.typecheck.declarations.histories import check_modifiers
from dsmc.frontend.typecheck.declarations.pinned_network import check_pinned_network
from dsmc.frontend.typecheck.declarations.protocol import Items, declared_as
from dsmc.frontend.typecheck.expansion import Expanded, annotate, expand, list_instances, list_uses
from dsmc.frontend.typecheck.expansion.argument_errors import AttributedProblems, move_to_uses
from dsmc.frontend.typecheck.expansion.markers import DatabaseName
from dsmc.frontend.typecheck.expressions import (
    assumptions,
    binding,
    constants,
    defaults,
    functions,
    misconfigured,
    types,
    variables,
)
from dsmc.frontend.typecheck.histories import database_history, definitions, events, sagas
from dsmc.frontend.typecheck.instance import Instance, cache_per_instance
from dsmc.frontend.typecheck.remote_calls import list_call_instances
from dsmc.frontend.typecheck.resolver.errors import drop_errors_of_duplicates
from dsmc.frontend.typecheck.scope import CONSTANT, Corrected, Env, Mode, Scope, role_env
from dsmc.frontend.typecheck.statements import emits
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.faults import SEPARATING
from dsmc.ir.names import prime_until_unused
from dsmc.ir.protocol import Program, RoleCode
from dsmc.ir.stmt import Block


class Checked(Frozen):
    """The checked spec (None if it has mistakes), and all mistakes."""

    program: Program | None
    problems: tuple[Diagnostic, ...]
    constants: tuple[tuple[str, x.Lit], ...] = ()
    #: What component instances assume, each with its name.
    assumptions: tuple[tuple[str, str], ...] = ()
    #: The doubts about patterns and notation that could be meant either way.
    ambiguities: tuple[Diagnostic, ...] = ()
    #: The place of each use of a constant, with the constant's qualified name.
    constant_uses: tuple[tuple[Span, str], ...] = ()
    #: The constructs to which earlier releases gave a wrong meaning.
    corrected: frozenset[Corrected] = frozenset()


@cache_per_instance
def check_spec(files: tuple[Parsed, ...], instance: Instance) -> Checked:
    """Check a spec, given as its files in order (those it imports first)."""
    try:
        with limit_size("expanding and checking it", (one.source for one in list_files(files))):
            return _check_spec(files, instance)
    except Mistakes as too_large:
        return Checked(None, too_large.diagnostics)


def _check_spec(files: tuple[Parsed, ...], instance: Instance) -> Checked:
    files, instance, errors = expand(files, instance)
    problems = AttributedProblems()
    scope, items = scope_of(files, instance, problems)
    problems.checking = scope.busy
    if errors:  # the code that could not be expanded would cause more
        return Checked(None, tuple(dict.fromkeys((*errors, *problems.sorted()))))
    try:
        program = check_items(scope, items, instance)
        components.check_joint_types(scope, files)
        assumed = tuple(components.check_assumptions(scope, items))
    except RecursionError:
        where = items[0][0].span if items else NOWHERE
        problems.add("D104", where, "this spec is nested too deeply to type-check")
        return Checked(None, problems.sorted())
    found = annotate(move_to_uses(problems, list_uses(files), scope.constants), files)
    values = tuple(scope.constants.items())
    if found:
        return Checked(None, drop_errors_of_duplicates(found))
    ambiguities = tuple(scope.ambiguities)
    uses = tuple(scope.constant_uses)
    corrected = frozenset(scope.corrected)
    return Checked(program, (), values, assumed, ambiguities, uses, corrected)


def scope_of(
    files: tuple[Parsed, ...], instance: Instance, problems: Problems
) -> tuple[Scope, Items]:
    """What the files declare, with what an instance sets in it; nothing of it is checked yet."""
    for parsed in files:
        problems.extend(parsed.problems)
    forgiven = frozenset(name for parsed in files for name in parsed.broken_names)
    scope = Scope(problems, forgiven)
    for expanded in (parsed for parsed in files if isinstance(parsed, Expanded)):
        scope.internals |= expanded.internals
        scope.unseen_files |= expanded.unseen_files
        for parsed in expanded.files:
            scope.ambiguous_if_undefined |= parsed.ambiguous_if_undefined
    written = [(item, parsed) for parsed in files for item in parsed.file.items]
    items = [(item, parsed) for item, parsed in written if declare(scope, item)]
    _instantiate(scope, instance)
    return scope, items


def _instantiate(scope: Scope, instance: Instance) -> None:
    for name, value in instance.constants:
        declared = scope.declared.get(name.text)
        node = declared.node if declared else None
        if isinstance(node, ast.Role):
            if help := _explain_fixed_size(scope, node):
                message = f"the size of the role `{name.text}` cannot be set by its name"
                scope.problems.add("D201", name.span, message, help=help)
                continue
        elif not isinstance(node, ast.Const):
            scope.unknown(name.text, name.span, "constant", _list_constants(scope))
        scope.overrides[name.text] = value


def _list_constants(scope: Scope) -> list[str]:
    return [name for name, entry in scope.declared.items() if isinstance(entry.node, ast.Const)]


def _explain_fixed_size(scope: Scope, role: ast.Role) -> str:
    """Return what to do instead if `-D` may not set the size of a role, and otherwise nothing.

    Resizing `role R[N]` alone would leave the quorums that are computed from N as they were.
    """
    if role.count is None:
        return f"it is a single node; declare it with a size, as in `role {role.name.span.text}[2]`"
    names = {part.text for part in inside(role.count) if isinstance(part, ast.Ident)}
    used = [f"`{name}`" for name in _list_constants(scope) if name in names]
    return f"set {' or '.join(used)}, from which the size is computed" if used else ""


def check_items(scope: Scope, items: Items, instance: Instance) -> Program:
    """Check the declarations of `scope_of`. The program is valid only if no problem is reported."""
    protocol.roles(scope, items)
    network, delay = protocol.network(scope, items, instance)
    messages = protocol.messages(scope, items, network, delay)
    scope.problems.extend(check_pinned_network((item for item, _ in items), messages, instance))
    misconfigured.declare(scope, _faults(items, instance))
    scope.mutated = faults.list_mutated(_faults(items, instance))
    _everything_named(scope, items)
    codes = tuple(
        roles.check_role(scope, node, role, parsed)
        for (node, parsed), role in zip(declared_as(items, ast.Role), scope.roles, strict=True)
    )
    starts = _starts(scope, items)
    actions = tuple(_action(scope, node, p.doc(node)) for node, p in declared_as(items, ast.Action))
    found_faults = faults.check_faults(scope, _faults(items, instance))
    faults.check_in_flight(scope, messages, found_faults)
    actions += tuple(components.check_fault_handlers(scope, items, found_faults))
    kinds = {"asymmetric" in fault.flags for fault in found_faults if fault.name in SEPARATING}
    scope.cuts_one_way = kinds or {False}
    found = tuple(p for item, of in items for p in properties.check_property(scope, item, of))
    refined = dict(refinement.check_refinements(scope, declared_as(items, ast.Refines)))
    declared = frozenset(prop.name for prop in (*found, *refined))
    every = (*found, *refined, *_deadlock(scope, items, codes, declared))
    within = _within(scope, items, instance)
    promises = histories.promises(scope, [(item, of.doc(item)) for item, of in items])
    excused = histories.check_excuses(scope, [item for item, _ in items], promises)
    stated = declared | {promise.property for promise in promises}
    started = _variables(scope, items)
    defaults.check_all(scope)
    # All expressions are checked by now: what they use of functions and variables is known.
    misconfigured.check_top_level_users(scope, _faults(items, instance))
    pure = functions.pure(scope)
    detectors = [node for node, _ in declared_as(items, ast.Detector)]
    program = Program(
        name=_name(items), roles=scope.roles, messages=messages, codes=codes,
        procs=tuple(scope.procs.values()), faults=found_faults, variables=started,
        functions=pure, starts=starts, actions=actions, properties=every,
        within=within, timers=assumptions.check_timers(scope),
        deadlines=assumptions.find_deadlines(scope),
        detector=assumptions.check_detector(scope, detectors, instance.detector),
        events=tuple(scope.events.values()), abstractions=tuple(refined.values()),
        file=items[-1][1].source.name if items else "",
        instances=list_instances((parsed for _, parsed in items[:1]), scope.constants),
        call_instances=list_call_instances(items[0][1], scope.constants) if items else (),
        fault_handlers=tuple(scope.fault_handlers),
        histories=tuple(
            definitions.complete(histories.begun(scope, h), pure) for h in scope.histories.values()
        ),
        promises=tuple(
            replace(promise, taken=stated & ({*promise.list_names()} - {promise.property}))
            for promise in promises
        ),
        excused=excused, declared=declared, label_tests=frozenset(scope.label_tests),
    )  # fmt: skip
    if lines := [node for node, _ in declared_as(items, ast.Servers)]:
        from dsmc.frontend.typecheck.declarations.servers import check_servers

        role_nodes = [node for node, _ in declared_as(items, ast.Role)]
        servers = check_servers(scope, lines, role_nodes, main_file=items[-1][1].source)
        program = replace(program, declared_servers=servers)
    if not scope.problems:
        program = histories.note_servers(program)
        judged = {promise.history for promise in promises}
        scope.problems.extend(sagas.require_begins(program, judged))
        events.require_ids(scope, program)
    check_modifiers(scope, program)
    return program


def _name(items: Items) -> str:
    names = [item.name.text for item, _ in declared_as(items, ast.SpecName)]
    return names[-1] if names else y.UNNAMED


# ---------------------------------------------------------------- everything else


def _everything_named(scope: Scope, items: Items) -> None:
    """Look at every declaration once, used or not, so that every mistake is found."""
    for item, _ in items:
        with scope.unit():
            match item:
                case ast.Const(name):
                    constants.constant(scope, name.text)
                case ast.Enum(name) | ast.Symbols(name):
                    types.lookup(scope, name.text, name.span)
                case ast.Record(name, ()) | ast.TypeAlias_(name, ()):
                    types.lookup(scope, name.text, name.span)
                case ast.Function(_, ()):
                    _function(scope, item, "")
                case ast.Procedure():
                    pass
                case ast.EventDeclaration():
                    emits.declare_event(scope, item)
                case ast.History():
                    made = histories.history(scope, item)
                    if made is not None:
                        scope.histories[made.name] = made
                case ast.Guarantee(_, (first, *_)) | ast.NoAnomaly(_, (first, *_)):
                    if isinstance(first, DatabaseName):
                        database_history.declare_history(scope, first)
                case ast.Object(_, ()):
                    definitions.defined(scope, item, {})
                case ast.Role(name, _, members):
                    _role_members(scope, name.text, members)
                case _:
                    continue
    for item, _ in items:
        if isinstance(item, ast.Assume):
            _assume(scope, item)


def _function(scope: Scope, node: ast.Function, role: str) -> None:
    if not node.type_parameters:
        functions.instance(scope, functions.Candidate(node, role), {}, node.name.span)


def _role_members(scope: Scope, role: str, members: tuple[ast.RoleMember, ...]) -> None:
    of = next(r for r in scope.roles if r.name == role)
    for member in members:
        match member:
            case ast.Variable(_, name):
                variables.of_role(scope, of, name.text)
            case ast.Clock(name):
                variables.of_role(scope, of, name.text)
            case ast.Function():
                _function(scope, member, role)


def _assume(scope: Scope, node: ast.Assume) -> None:
    e = expressions.truth(scope, node.condition, CONSTANT, "an assumption")
    if constants.value_of(scope, e).value is not False:
        return
    used = {
        n.ident.text
        for n in inside(node.condition)
        if isinstance(n, ast.Name) and n.ident.text in scope.constants
    }
    values = ", ".join(f"{name} = {scope.constants[name].value}" for name in sorted(used))
    with scope.checking(min(used, default="")):  # in a component, this tells the instance
        scope.problems.add(
            "D403",
            node.condition.span,
            "the constants do not satisfy this assumption",
            label=f"with {values}" if values else "",
            help="choose other values in the model or with `-D`",
        )


def _variables(scope: Scope, items: Items) -> tuple[y.Variable, ...]:
    """All variables as their first values are computed; those the tool made up come last."""
    found = []
    for item, parsed in items:
        match item:
            case ast.Variable(_, name):
                env = Env({}, Mode.CODE, ghost=item.storage == "ghost")
                found.append(_started(scope, name.text, item, env, "", parsed))
            case ast.Role(role, _, members):
                of = next(r for r in scope.roles if r.name == role.text)
                named = (m for m in members if isinstance(m, ast.Variable | ast.Clock))
                for member, key in ((m, f"{role.text}.{m.name.text}") for m in named):
                    if key not in scope.variables:
                        continue
                    if isinstance(member, ast.Clock):
                        found.append(scope.variables[key])
                        continue
                    env = replace(role_env(of), ghost=member.storage == "ghost")
                    found.append(_started(scope, key, member, env, "self", parsed))
    made_up = [v for v in scope.variables.values() if v.storage is y.Storage.INTERNAL]
    early = [v for v in made_up if v.purpose is y.Purpose.SETTING]  # initial values may read these
    return (*early, *variables.in_turn(scope, found), *(v for v in made_up if v not in early))


def _started(
    scope: Scope, key: str, node: ast.Variable, env: Env, me: str, parsed: Parsed
) -> y.Variable:
    """The variable with its first value."""
    variable = scope.variables.get(key) or variables.shared(scope, key)
    of = variable.type.value if me and isinstance(variable.type, t.Map) else variable.type
    with scope.unit():
        match node.start:
            case ast.StartsAs(value):
                e = expressions.check(
                    scope, value, env, of, f"the initial value of `{node.name.text}`"
                )
                start = y.Start(e, None, me)
            case ast.StartsIn(domain):
                start = y.Start(None, _choices(scope, domain, env, of), me)
            case None:
                start = y.Start(defaults.first(scope, of, env, node.name.span), None, me)
    return replace(variable, start=start, doc=parsed.doc(node))


def _choices(scope: Scope, domain: ast.Expr, env: Env, of: t.Type) -> x.Expr:
    choices = binding.domain(scope, domain, env, t.set_of(of), allows_wide=True)
    element = choices.type.of if isinstance(choices.type, t.Set | t.Seq | t.Bag) else t.UNKNOWN
    from dsmc.frontend.typecheck.conversion import POISON, convert

    if isinstance(element, t.Unknown) or isinstance(of, t.Unknown):
        return POISON
    probe = convert(scope, x.Local("", element), of, domain.span, "each initial value")
    return POISON if probe == POISON else choices


def _starts(scope: Scope, items: Items) -> tuple[Block, ...]:
    found: list[Block] = []
    for node, _ in declared_as(items, ast.Init):
        with scope.unit():
            frame = statements.Frame(Env({}, Mode.CODE), statements.Style.INIT)
            found.append(statements.block(scope, node.body, frame))
    return tuple(found)


def _action(scope: Scope, node: ast.Action, doc: str) -> y.Action:
    with scope.unit():
        params, env = binding.parameters(scope, node.binders, Env({}, Mode.CODE))
        scope.action_parameters["", node.name.text] = params
        guard = expressions.guard(scope, node.when, env)
        body = statements.block(scope, node.body, statements.Frame(env, statements.Style.STEP))
    name = node.name.text
    fairness = y.Fairness(node.fairness)
    kind = y.Kind.REQUEST if fairness is y.Fairness.NONE else y.Kind.ACTION
    origin = y.Origin(kind, name).at(node.span)
    key = tuple(param.name for param in params)
    action = y.Action(name, params, (), guard, body, fairness, origin, doc, key)
    return action.at(node.name.span)


def _faults(items: Items, instance: Instance) -> ast.Faults | None:
    if instance.faults is not None:
        return instance.faults
    clauses = tuple(c for node, _ in declared_as(items, ast.Faults) for c in node.clauses)
    return ast.Faults(clauses) if clauses else None


def _deadlock(
    scope: Scope, items: Items, codes: tuple[RoleCode, ...], declared: frozenset[str]
) -> tuple[y.Property, ...]:
    """The deadlock property: asked for, or because code can block."""
    asked = [node for node, _ in declared_as(items, ast.NoDeadlock)]
    if not asked and not any(code.processes for code in codes):
        return ()
    final = properties.final(scope, [node for node, _ in declared_as(items, ast.Final)])
    span = asked[0].span if asked else NOWHERE
    name = prime_until_unused("no_deadlock", declared)
    return (y.NoDeadlock(name, final if final is not None else x.FALSE).at(span),)


def _within(scope: Scope, items: Items, instance: Instance) -> x.Expr:
    written = [node for node, _ in declared_as(items, ast.Explore)]
    written += instance.explore
    with scope.unit():
        parts = [
            expressions.truth(scope, w.condition, properties.PROPERTY, "the bound") for w in written
        ]
    return x.conjunction(parts)

"""What a step has done, as far as it decides whether an outage can stop its node before the others.

See "Staggered outages" in reference/semantics.md.
"""

from collections import defaultdict

from dsmc.frontend.syntax import ast
from tests.reference import faults
from tests.reference.dispatch import list_children, walk

_TELLING = ast.Send | ast.Reply | ast.Broadcast | ast.Event
_OF_ONE_STATE = ("invariant", "quiescent", "never stuck")


def prepare(spec):
    spec.shared_names = _find_shared_names(spec)
    spec.lasting_names = _find_lasting_names(spec) | spec.shared_names


def _list_names(parts):
    """Return the names of the variables that some syntax may access, at any node."""
    names = {part.ident.text for part in parts if isinstance(part, ast.Name)}
    return names | {part.name.text for part in parts if isinstance(part, ast.Member)}


def _follow_calls(spec, parts):
    """Return some syntax together with that of the functions which it may call, directly or not."""
    reached, followed = list(parts), set()
    while called := (_list_names(reached) & spec.function_bodies.keys()) - followed:
        followed |= called
        for name in called:
            reached += [part for body in spec.function_bodies[name] for part in walk(body)]
    return reached


def _find_shared_names(spec):
    """Return the variables that the code of two nodes names, unless each has only its own."""
    top_level = {variable.node.name.text for variable in spec.variables}
    owned = {one.node.name.text for role in spec.roles for one in role.variables}
    users, common = defaultdict(int), set(top_level)
    codes = [(1, list(walk(action.node))) for action in spec.actions]
    for role in spec.roles:
        parts = [part for one in role.routines for part in (*walk(one.node), *one.parts)]
        codes.append((len(role.values), parts))
    for nodes, code in codes:
        parts = _follow_calls(spec, code)
        for name in _list_names(parts):
            users[name] += nodes
        common |= owned & {part.name.text for part in parts if isinstance(part, ast.Member)}
    return {name for name in common if users[name] > 1}


def _find_lasting_names(spec):
    """Return the variables whose assignment is an effect."""
    variables = [one for role in spec.roles for one in role.variables]
    lasting = [*spec.variables, *(one for one in variables if not faults.is_volatile(one))]
    watchers = [hook.node for role in spec.roles for hook in role.list_hooks("crash")]
    watchers += [clause.when for clause in spec.clauses]
    for code in spec.properties:
        is_of_one_state = getattr(code.node, "kind", "") in _OF_ONE_STATE
        if not is_of_one_state and not isinstance(code.node, ast.Witness):
            watchers.append(code.node)
    parts = [part for watcher in watchers for part in walk(watcher)]
    watched = _list_names(_follow_calls(spec, parts))
    return watched | {variable.node.name.text for variable in lasting}


def _walk_head(node):
    """Yield the syntax of a statement or routine, without its blocks."""
    yield node
    for child in list_children(node):
        if not isinstance(child, ast.Block):
            yield from _walk_head(child)


def note_reads(run, node):
    """Record the contact of a statement, or of the guard of a routine, through a shared variable."""
    if run.spec.shared_names and not run.has_contact:
        parts = _follow_calls(run.spec, _walk_head(node))
        run.has_contact = bool(run.spec.shared_names & _list_names(parts))


def note_statement(run, node):
    """Record a statement that has run."""
    run.has_contact |= isinstance(node, _TELLING)
    if isinstance(node, ast.Assign):
        run.effects += bool(run.spec.lasting_names & _list_names(list(walk(node.target))))
    else:
        run.effects += isinstance(node, _TELLING | ast.Sync)


def is_exposed(cut, whole):
    """Has the step had contact before a crash point, and an effect after it?"""
    return cut.has_contact and whole.effects > cut.effects

"""Finds the specs whose verdicts in release 0.6.0 depended on how a design was written."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from typing import Any

from dsmc.base.frozen import Node
from dsmc.checker.checkpoints.inputs import list_own_files
from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower.faults.disk import has_log
from dsmc.frontend.lower.procs import procs
from dsmc.frontend.lower.recorders import note_recorders
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.pattern_names import list_pattern_names
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.program import check_spec
from dsmc.frontend.typecheck.resolver import resolve
from dsmc.frontend.typecheck.resolver.namespaces import DATA, Declaration
from dsmc.frontend.typecheck.scope import BUILT_IN as BUILT_IN_TYPES
from dsmc.frontend.typecheck.scope import Corrected
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import reads_state
from dsmc.ir.faults import PAUSE, SLOW, STOPPING
from dsmc.ir.flow import list_reached
from dsmc.ir.fresh import code_of, list_blocks
from dsmc.ir.names import escape_name, unexpanded, written
from dsmc.ir.ops import WRITTEN
from dsmc.ir.protocol import Program, Recorder
from dsmc.ir.simplify import simplify_block
from dsmc.ir.system import NoDeadlock, Storage, System

#: The events that make a role a member of a group, or a replica.
_OF_MEMBERS = ("deliver", "show", "apply")
_CALLABLE = ast.Function | ast.Procedure
_BUILT_IN = {word for _, word in WRITTEN} | {"get", "signed", "suspects"}
_OF_CLOCKS = {"before", "concurrent", "merge", "tick"}
#: The names that a process keeps for itself between its steps.
_OF_PROCESSES = {"had", "locked", "rest", "said", "timer"}
#: The made-up names that only the local of a hidden procedure could have too.
_OF_PASSES = {"begun", "busy", "earlier", "handler", "removed", "slow", "survivor"}
#: The names of the tool's own that the code of a callback can read.
_OF_CALLBACKS = {"from", "host", "message", "place", "result", "thread", "to"}
#: The tables of the generated C that a local array could stand in for without an error.
_OF_TABLES = {"all", "codes", "places", "ranks", "wide"}
_CONSTANTS_AND_TYPES = ast.Const | ast.Enum | ast.Symbols | ast.Record | ast.TypeAlias_ | ast.Role


def compares_in_alternatives(job: Job, _: System) -> bool:
    """Return whether the alternatives of a message pattern compare a value that can change.

    In earlier releases, a name that such alternatives bind could then change its value.
    """
    program = unchosen(job)
    statements = list(_list_statements(program))
    mutable = {statement.name for statement in statements if isinstance(statement, s.SetLocal)}
    patterns = [handler.pattern for code in program.codes for handler in code.handlers]
    arms = (
        arm
        for statement in statements
        if isinstance(statement, s.Receive)
        for arm in statement.arms
    )
    patterns += [arm.pattern for arm in arms if arm.pattern]
    tests = (test for pattern in patterns for test in pattern.tests)
    return any(reads_state(test) or x.free_names(test) & mutable for test in tests)


def has_idle_member(job: Job, _: System) -> bool:
    """Return whether a role belongs to the group of a history only by code that cannot run.

    Earlier releases could leave such a role out of the group.
    """
    program = note_recorders(unchosen(job))
    idle = {recorder for recorder in program.recorders if recorder.method in _OF_MEMBERS}
    if not idle:
        return False
    for code in procs(program).codes:
        for block in list_blocks(code):
            for statement in list_reached(simplify_block(block)):
                if isinstance(statement, s.Event):
                    idle.discard(Recorder(statement.history, statement.method, code.role))
    return bool(idle)


def has_nested_log(job: Job, _: System) -> bool:
    """Return whether a node that can crash has a sequence inside a buffered variable.

    In earlier releases, unsynced appends to such a sequence never survived a crash.
    """
    program = unchosen(job)
    stopping_roles = {fault.role for fault in program.faults if fault.name in STOPPING}
    for variable in program.variables:
        if variable.storage is Storage.BUFFERED and variable.owner in stopping_roles:
            type_per_node = t.parts(variable.type)[1]
            if has_log(type_per_node) and not isinstance(type_per_node, t.Seq):
                return True
    return False


def may_stall_server(job: Job, system: System) -> bool:
    """Return whether a fault of a node could keep a component from taking a `shared` step.

    In earlier releases, a database, queue or topic did nothing while its clients were down or paused.
    """
    program = unchosen(job)
    delayed_roles = {f.role.name for f in program.faults if f.role and f.name in (PAUSE, SLOW)}
    shared = {action.name for code in program.codes for action in code.actions if action.is_shared}
    origins = (action.origin for action in system.actions if action.origin.text in shared)
    may_stop = any(fault.name in STOPPING for fault in program.faults)
    # A step that has no role runs without a node, and so goes on where a crash once stopped it.
    return any(origin.role in delayed_roles if origin.role else may_stop for origin in origins)


def repeats_atomic_events(job: Job, system: System) -> bool:
    """Return whether a loop that exchanges no messages records events in an `atomic` block.

    Earlier releases counted such a client as deadlocked.
    """
    program = unchosen(job)
    if not (program.histories and any(isinstance(p, NoDeadlock) for p in system.properties)):
        return False
    traffic = {s.Send, s.Broadcast, s.Receive}
    for statement in _list_statements(procs(program)):
        if isinstance(statement, s.Loop | s.While):
            kinds = set(map(type, s.walk(statement.body)))
            if {s.Atomic, s.Event} <= kinds and traffic.isdisjoint(kinds):
                return True
    return False


def indexes_set_of_nodes(job: Job, _: System) -> bool:
    """Return whether a spec may index a set of nodes other than a role, as in `others[0]`.

    Earlier releases ignored the set, and took the node at that index of the whole role.
    """
    return _has(job, Corrected.INDEXED_SET)


def skips_operand(job: Job, _: System) -> bool:
    """Return whether earlier releases could skip an operand that may fail, as `b?` in `x in {a, b?}`."""
    return _has(job, Corrected.SKIPPED_OPERAND)


def passes_alias_in_component(job: Job, _: System) -> bool:
    """Return whether a component has an instance, and an alias that may pass a role to that instance."""
    items = (item for parsed in list_own_files(job) for item in parsed.file.items)
    for component in (item for item in items if isinstance(item, ast.Component)):
        nodes = list(inside(component))
        aliased = (node.type for node in nodes if isinstance(node, ast.TypeAlias_))
        has_alias = any(isinstance(of, ast.TypeName) for of in aliased)
        if has_alias and any(isinstance(node, ast.Use) for node in nodes):
            return True
    return False


def refines_component(job: Job, _: System) -> bool:
    """Return whether `refines` sets the constants of a remote call or a queue in the abstract spec."""
    return _has(job, Corrected.ABSTRACT_COMPONENT)


def maps_to_namesake(job: Job, _: System) -> bool:
    """Return whether a refinement mapping builds an abstract value that has a concrete namesake."""
    return _has(job, Corrected.ABSTRACT_FIELDS)


def maps_type_with_defaults(job: Job, _: System) -> bool:
    """Return whether an abstract spec uses the field defaults of a concrete type that `refines` gives it."""
    return _has(job, Corrected.MAPPED_DEFAULTS)


def converts_by_number(job: Job, _: System) -> bool:
    """Return whether `refines` passes a message in a constant, or a key that holds a message or a node."""
    return _has(job, Corrected.SAME_NUMBER)


def may_lose_entry(job: Job, _: System) -> bool:
    """Return whether `refines` converts a map with further keys, or a set with further fields."""
    return _has(job, Corrected.LOST_ENTRY)


def shares_name_with_other_spec(job: Job, _: System) -> bool:
    """Return whether the code of a refining or an abstract spec uses a name that the other one could take."""
    return _has(job, Corrected.OTHER_SPEC)


def scripts_namesake(job: Job, _: System) -> bool:
    """Return whether a scenario names a parameter like another local, or a fault like an action."""
    return _has(job, Corrected.SCENARIO_NAMESAKE)


def nests_type_parameter(job: Job, _: System) -> bool:
    """Return whether a generic type passes on a parameter that is named like one of a function."""
    return _has(job, Corrected.NESTED_PARAMETER)


def labels_like_joint_member(job: Job, _: System) -> bool:
    """Return whether a component has a label with the name of one of its `joint` members."""
    items = (item for parsed in list_own_files(job) for item in parsed.file.items)
    for component in (item for item in items if isinstance(item, ast.Component)):
        lines = (member for member in component.members if isinstance(member, ast.Joint))
        joint = {name.text for line in lines for name in line.names}
        if any(
            isinstance(node, ast.Labelled) and node.label in joint for node in inside(component)
        ):
            return True
    return False


def labels_like_action(job: Job, system: System) -> bool:
    """Return whether a step is named like an action that waits, as by its label."""
    waiting: set[str] = set()
    for code in unchosen(job).codes:
        actions = (process.action for process in code.processes if process.action)
        waiting.update(f"{code.role.name}.{action.name}" for action in actions)
    return any(written(step.name) in waiting for step in system.actions)


def compares_with_namesake(job: Job, _: System) -> bool:
    """Return whether a value, a role or an instance has the name of an enum, which it cannot see."""
    declared = _list_declarations(job)
    enums = {found.name for found in declared if isinstance(found.node, ast.Enum)}
    own = (found for found in declared if not is_prelude(found.place.source))
    return any(
        found.name in enums and isinstance(found.node, DATA | ast.Role | ast.Use) for found in own
    )


def declares_built_in_name(job: Job, _: System) -> bool:
    """Return whether a spec declares `Node` or `each`, or calls the namesake of a procedure for a value."""
    own = [found for found in _list_declarations(job) if not is_prelude(found.place.source)]
    for found in own:
        is_in_component = found.home.find_enclosing(ast.Component) is not None
        if found.name == "Node" or (found.name == "each" and is_in_component):
            return True

    nodes = _list_own_nodes(job)
    statements = {id(node.call) for node in nodes if isinstance(node, ast.CallStatement)}
    calls = (node for node in nodes if isinstance(node, ast.Call) and id(node) not in statements)
    callees = {call.function for call in calls}
    procedures = (node for node in nodes if isinstance(node, ast.Procedure))
    return any(ast.Name(found.name) in callees and not found.result for found in procedures)


def declares_made_up_name(job: Job, system: System) -> bool:
    """Return whether a local has the name of one that dsmc makes up for a construct of this spec."""
    own = (found for found in _list_declarations(job) if not is_prelude(found.place.source))
    local_names = {found.name for found in own if found.is_local}
    controls = (variable for variable in system.variables if variable.storage is Storage.CONTROL)
    kept = {unexpanded(variable.name).rstrip("0123456789") for variable in controls}
    if local_names & kept & _OF_PROCESSES:
        return True

    nodes = _list_own_nodes(job)
    if local_names & _OF_PASSES and any(isinstance(node, ast.Hide) for node in nodes):
        return True

    callbacks = (node for node in nodes if isinstance(node, ast.Callback))
    parameters = {parameter.name.text for node in callbacks for parameter in node.parameters}
    patterns = (node.pattern for node in nodes if isinstance(node, ast.Handler))
    arguments = (argument for pattern in patterns for argument in pattern.arguments or ())
    has_tuple = any(isinstance(argument, ast.TupleValue) for argument in arguments)
    return has_tuple and bool(parameters & _OF_CALLBACKS)


def collides_in_generated_code(job: Job, _: System) -> bool:
    """Return whether a local is named like a table of the generated C, or a function like an escaped name."""
    own = [found for found in _list_declarations(job) if not is_prelude(found.place.source)]
    if any(found.is_local and found.name in _OF_TABLES for found in own):
        return True
    functions = (found.name for found in own if isinstance(found.node, ast.Function))
    return any(escape_name(name) != name for name in functions)


def collects_unnamed_sender(job: Job, _: System) -> bool:
    """Return whether a quorum has `from _`, and a name for the values that it collects."""
    nodes = _list_own_nodes(job)
    quorums = (node for node in nodes if isinstance(node, ast.QuorumHandler | ast.Collect))
    senders = (quorum.sender for quorum in quorums if quorum.bound)
    return any(sender and sender.name == ast.Ident("_") for sender in senders)


def names_host_indirectly(job: Job, _: System) -> bool:
    """Return whether a role may get a top-level instance only by a spelling that earlier releases missed.

    These are a qualified or generic alias as an argument, and the instance's name in a case or generic type.
    """
    items = [item for parsed in list_own_files(job) for item in parsed.file.items]
    instances = _list_names(items, ast.Use)
    aliases = {item.name.text: item for item in items if isinstance(item, ast.TypeAlias_)}
    arguments = (of for item in items if isinstance(item, ast.Use) for of in item.arguments)
    waiting: list[Node] = list(arguments)
    while waiting:
        argument = waiting.pop()
        name = argument.name if isinstance(argument, ast.GenericType) else argument.span.text
        alias = aliases.pop(name, None)  # removing each alias ends a cycle
        if name.replace(".", "_").isidentifier() and "." in name:
            return True
        if alias and alias.parameters:
            return True
        if alias:
            waiting.append(alias.type)

    nodes = _list_own_nodes(job)
    names = (node.name for node in nodes if isinstance(node, ast.NamePattern | ast.GenericType))
    return any(name.partition(".")[0] in instances for name in names)


def _list_own_nodes(job: Job) -> list[Node]:
    return [node for parsed in list_own_files(job) for node in inside(parsed.file)]


def declares_misread_name(job: Job, _: System) -> bool:
    """Return whether a spec has one of three names that changed other code.

    They are a local like a built-in type, a function like one of the clocks, and two `_` of an action.
    """
    of_clocks = resolve(job.files).clocks.table
    for found in _list_declarations(job):
        if is_prelude(found.place.source):
            continue
        if found.is_local and found.name in BUILT_IN_TYPES:
            return True
        if isinstance(found.node, ast.Function) and found.name in of_clocks:
            return True
        if isinstance(found.node, ast.Action | ast.Timeout):
            parameters = [name.text for binder in found.node.binders for name in binder.names]
            if parameters.count("_") > 1:
                return True
    return False


def hides_built_in_from_component(job: Job, _: System) -> bool:
    """Return whether a component has a process `majority`, or calls a method that a role redeclares."""
    own_nodes = _list_own_nodes(job)
    components = (node for node in own_nodes if isinstance(node, ast.Component))
    declared = resolve(job.files).members
    for node in (node for component in components for node in inside(component)):
        match node:
            case ast.Process(ast.Ident("majority")):
                return True
            case ast.Call(ast.Member(_, ast.Ident("finished" | "suspects" as method))):
                if method in declared:
                    return True
    return False


def redeclares_built_in_twice(job: Job, _: System) -> bool:
    """Return whether two roles have members of different kinds with the name of a built-in function."""
    for name, members in resolve(job.files).members.items():
        if name not in _BUILT_IN | _OF_CLOCKS:
            continue
        kinds = {type(member.node) for member in members}
        if len(kinds) > 1 and any(issubclass(kind, _CALLABLE) for kind in kinds):
            return True
    return False


def names_instance_transaction(job: Job, _: System) -> bool:
    """Return whether an instance is called `transaction`."""
    uses = (node for node in _list_own_nodes(job) if isinstance(node, ast.Use))
    return any(use.name.text == "transaction" for use in uses)


def _list_declarations(job: Job) -> set[Declaration]:
    return {found for word in resolve(job.files).occurrences for found in word.declarations}


def calls_own_handled(job: Job, _: System) -> bool:
    """Return whether a component calls `handled(f)`, and only other components have a callback `f`."""
    items = (item for parsed in list_own_files(job) for item in parsed.file.items)
    components = [list(inside(item)) for item in items if isinstance(item, ast.Component)]
    callbacks = _list_names((node for nodes in components for node in nodes), ast.Callback)
    for nodes in components:
        foreign = callbacks - _list_names(nodes, ast.Callback)
        for node in nodes:
            match node:
                case ast.Call(ast.Name(ast.Ident("handled")), (ast.Name(argument),)):
                    if argument.text in foreign:
                        return True
    return False


def narrows_node_variable(job: Job, _: System) -> bool:
    """Return whether a spec reads `p.x` of a `Node`, and the first role's `x` has the narrower type."""
    return _has(job, Corrected.NARROWED_VARIABLE)


def has_quorum_of_nodes(job: Job, _: System) -> bool:
    """Return whether `quorum of` takes its senders from a `set<Node>` that is no constant.

    Earlier releases then waited for a majority of all roles, also of those without a node in the set.
    """
    return _has(job, Corrected.QUORUM_OF_NODES)


def may_capture_name(job: Job, _: System) -> bool:
    """Return whether a name could be taken for one at the place where its declaration is used.

    In earlier releases, a default, a constant or a type saw the type parameters of the code that used it.
    """
    nodes = _list_own_nodes(job)
    if _selects_beyond_enum(nodes):
        return True
    parameters = {name.text for node in nodes for name in _list_type_parameters(node)}
    declared = {node.name.text for node in nodes if isinstance(node, _CONSTANTS_AND_TYPES)}
    defaults = (node.default for node in nodes if isinstance(node, ast.Param) and node.default)
    in_defaults = (part for default in defaults for part in inside(default))
    used = {part.text for part in in_defaults if isinstance(part, ast.Ident)}
    return bool(parameters & (declared | used))


def _selects_beyond_enum(nodes: list[Node]) -> bool:
    """Does a component write `E.x`, where `E` names an enum that has no member `x`?

    Earlier releases could take that for the function or variable `x` of the role.
    """
    components = (node for node in nodes if isinstance(node, ast.Component))
    parts = (part for component in components for part in inside(component))
    selected: defaultdict[str, set[str]] = defaultdict(set)
    for part in parts:
        if isinstance(part, ast.Member) and isinstance(part.of, ast.Name):
            selected[part.of.ident.text].add(part.name.text)

    enums = (node for node in nodes if isinstance(node, ast.Enum))
    return any(selected[enum.name.text] - _list_names(enum.members, ast.Variant) for enum in enums)


def may_capture_imported_name(job: Job, _: System) -> bool:
    """Return whether a name in an imported file could mean something else than in the file alone.

    That needs a component, and a name that a role's variable shares with a built-in member, or that two
    callees share.
    """
    own_files = list(list_own_files(job))
    nodes = [node for parsed in own_files for node in inside(parsed.file)]
    if len(own_files) == 1 or not any(isinstance(node, ast.Component) for node in nodes):
        return False
    if _list_names(_list_role_members(nodes), ast.Variable) & {"finished", "index"}:
        return True

    names = Counter(node.name.text for node in nodes if isinstance(node, _CALLABLE))
    library = (parsed for parsed in job.all_files if is_prelude(parsed.source))
    supplied = (item for parsed in library for item in parsed.file.items)
    names.update(_BUILT_IN | _list_names(supplied, _CALLABLE))
    return any(count > 1 for count in names.values())


def unveils_name(job: Job, _: System) -> bool:
    """Return whether code outside the roles has a bare name that a role's member has too.

    Up to release 0.13.0 that meant the member, so a pattern compared with it, and a call reached it. Now
    the pattern binds, the call reaches a built-in function, and a default reaches its type parameter.
    """
    items = [item for parsed in list_own_files(job) for item in parsed.file.items]
    members = _list_names(_list_role_members(items), ast.Variable | ast.Clock | _CALLABLE)
    outside: list[Node] = [item for item in items if not isinstance(item, ast.Role | ast.Component)]
    for component in (item for item in items if isinstance(item, ast.Component)):
        parameters = (node for node in inside(component) if isinstance(node, ast.Param))
        outside += (parameter.default for parameter in parameters if parameter.default)

    for node in (node for item in outside for node in inside(item)):
        match node:
            case ast.Pattern() | ast.Sender(ast.Ident(), None):
                names = [node.name] if isinstance(node, ast.Sender) else list_pattern_names(node)
                if any(name and name.text in members for name in names):
                    return True
            case ast.Call(ast.Name(callee) | ast.Member(_, callee)) if callee.text in members:
                if callee.text in _BUILT_IN | _OF_CLOCKS:
                    return True
            case ast.Param(default=Node() as default):
                used = (part.ident.text for part in inside(default) if isinstance(part, ast.Name))
                if not members.isdisjoint(used):
                    return True
    return False


def _list_role_members(nodes: Iterable[Node]) -> list[Node]:
    return [member for node in nodes if isinstance(node, ast.Role) for member in node.members]


def _list_names(items: Iterable[Any], kinds: Any) -> set[str]:
    return {item.name.text for item in items if isinstance(item, kinds)}


def hides_built_in(job: Job, _: System) -> bool:
    """Return whether a spec with a standard component names a function like a built-in one.

    In earlier releases, the steps and faults of such a component could call the user's function.
    """
    if not any(parsed.source.name.startswith("prelude/std/") for parsed in job.all_files):
        return False
    nodes = (node for parsed in list_own_files(job) for node in inside(parsed.file))
    return any(isinstance(node, _CALLABLE) and node.name.text in _BUILT_IN for node in nodes)


def names_operation_like_delivery(job: Job, _: System) -> bool:
    """Return whether a custom object has an operation `deliver`, in a spec that may have transactions."""
    program = unchosen(job)
    custom = (history for history in program.histories if history.definition is not None)
    return bool(program.instances) and any(history.method("deliver") for history in custom)


def _has(job: Job, construct: Corrected) -> bool:
    return construct in check_spec(job.files, job.instance).corrected


def _list_type_parameters(node: Node) -> tuple[ast.Ident, ...]:
    if isinstance(node, ast.Function | ast.Object):
        return node.type_parameters
    return node.parameters if isinstance(node, ast.Record | ast.TypeAlias_) else ()


def _list_statements(program: Program) -> Iterator[s.Statement]:
    return (statement for block in code_of(program) for statement in s.walk(block))

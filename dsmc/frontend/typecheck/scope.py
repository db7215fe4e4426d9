"""The declarations of a spec by their unique names, and what has been checked of them.

Declarations are looked up on demand, so their order in the file does not matter; what is declared
by itself is found by a mark on those being looked up.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from dsmc.base.diagnostics import Diagnostic, Note, Problems, did_you_mean
from dsmc.base.frozen import Frozen, Node, replace
from dsmc.base.source import NOWHERE, Source, Span
from dsmc.frontend.syntax import ast
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.history import History
from dsmc.ir.names import SELF, numbered, split_qualified, written
from dsmc.ir.protocol import LabelTest, Proc
from dsmc.ir.system import EventDecl, Function, Param, Variable
from dsmc.ir.types import Type


class Mode(enum.Enum):
    """What an expression is for, and so what it may mention."""

    CONSTANT = "a constant"
    PURE = "a law"
    FUNCTION = "a function"
    OBJECT = "an object"
    CODE = "the code of a node"
    PROPERTY = "a property"


class Corrected(enum.Enum):
    """A construct that earlier releases misread, and that leaves no trace in the checked program."""

    INDEXED_SET = enum.auto()
    NARROWED_VARIABLE = enum.auto()
    SKIPPED_OPERAND = enum.auto()
    QUORUM_OF_NODES = enum.auto()
    ABSTRACT_COMPONENT = enum.auto()
    ABSTRACT_FIELDS = enum.auto()
    SCENARIO_NAMESAKE = enum.auto()
    NESTED_PARAMETER = enum.auto()
    OTHER_SPEC = enum.auto()
    MAPPED_DEFAULTS = enum.auto()
    SAME_NUMBER = enum.auto()
    LOST_ENTRY = enum.auto()


class Env(Frozen):
    """Where an expression stands: the local names (written name to typed local) and the rest."""

    names: dict[str, x.Expr]
    mode: Mode
    role: t.Role | None = None
    old: bool = False
    ghost: bool = False
    #: Whether the code may read ghosts, as it only records events. It is a node's own code in all else.
    only_records: bool = False
    temporal: bool = False
    #: The names among `names` that were declared with `var`.
    mutable: frozenset[str] = frozenset()
    #: For each enclosing quorum with `as`, innermost first: its bag's type, and a hint on the elements.
    quorum_bags: tuple[tuple[t.Bag, str], ...] = ()
    #: The top-level function or the constant whose value this is. It includes the defaults that it uses.
    computes: str = ""

    def bind(self, name: str, value: x.Expr) -> Env:
        """The environment with one more local name."""
        return replace(self, names={**self.names, name: value})

    @property
    def me(self) -> x.Expr | None:
        """The node that runs the code."""
        return self.names.get("self")

    @property
    def is_fixed(self) -> bool:
        """Whether an expression here has only one value: it is constant, and sees no locals."""
        return self.mode is Mode.CONSTANT and not self.names

    @property
    def left_out(self) -> Env:
        """Where the value of what was left out is found: it was written elsewhere, and knows `self` alone of
        the names here.
        """
        names = {"self": self.me} if self.me is not None else {}
        return replace(self, names=names)


CONSTANT = Env({}, Mode.CONSTANT)

#: Names of types that are not words of the grammar.
BUILT_IN = ("Node", "bool", "mutex", "rwlock")
#: Declarations whose names no type can be taken for: nothing in a spec speaks of them.
_PROPERTIES = (
    ast.Formula, ast.Law, ast.LeadsTo, ast.Witness, ast.WitnessAction, ast.Refines,
)  # fmt: skip


class Declared(Frozen):
    """A declaration and the role that it stands in, if any."""

    node: Node
    role: str = ""


class Fields(Frozen):
    """The fields of a record or a message: their types, the values that some were declared with, and the type
    arguments that these may mention.
    """

    types: dict[str, Type]
    defaults: dict[str, ast.Expr | x.Lit]
    given: dict[str, Type | int]
    #: For a type of another spec, the fields whose defaults have a value only in that spec.
    unavailable: frozenset[str] = frozenset()

    def has_parts(self, parts: Iterable[tuple[str, Type]]) -> bool:
        """Return whether these are its names and types. A type of another spec may have only its name."""
        return list(self.types.items()) == list(parts)


#: Of the records of the language nothing is declared.
NO_FIELDS = Fields({}, {}, {})


class Visible(Frozen):
    """The top-level names that some text sees. A refinement mapping sees more than the rest of its spec."""

    declared: dict[str, Declared]
    types: dict[str, Type]
    members: dict[str, list[tuple[str, int]]]
    #: In a mapping, the fields of the abstract records and variants. Their defaults are literals.
    abstract_fields: dict[str, Fields]


class Scope:
    """The declarations of a spec and everything found out about them so far."""

    def __init__(self, problems: Problems, forgiven: frozenset[str]) -> None:
        self.problems = problems
        self.forgiven = forgiven  # names of which a mistake was reported: never "unknown"
        self._own = self._visible = Visible({}, {}, {}, {})
        #: The names that only a component's own code should use, with the place of that code.
        self.internals: dict[str, Span] = {}
        #: For each imported file, the files that it does not import. It shares their top level all the same.
        self.unseen_files: dict[Source, frozenset[Source]] = {}
        self.role_members: dict[str, dict[str, Declared]] = {}
        self.constants: dict[str, x.Lit] = {}
        #: The place and the qualified name of each use of a constant, in order.
        self.constant_uses: dict[tuple[Span, str], None] = {}
        self.overrides: dict[str, ast.Expr | x.Lit] = {}
        self.functions: dict[str, Function] = {}
        #: The type arguments of the instances of functions, by name. Two specs may name two types alike.
        self.type_arguments: dict[str, list[dict[str, Type | int]]] = {}
        self.variables: dict[str, Variable] = {}
        self.procs: dict[str, Proc] = {}
        self.fields: dict[str, Fields] = {}  # of each record that was made, and each message
        #: In an abstract spec, the fields of the concrete types that `refines` has put into it.
        self.concrete_fields: dict[str, Fields] = {}
        self.messages: tuple[t.MessageKind, ...] = ()
        #: Whether the model's partitions are asymmetric. It may have both kinds.
        self.cuts_one_way = {False}
        #: Whether some code has a `sleep` or a `timeout after`.
        self.has_durations = False
        #: The words of the `mutate` lines, which name code that runs although its guard is false.
        self.mutated: frozenset[str] = frozenset()
        #: The `shared on` of components, by fault and instance.
        self.fault_handlers: dict[tuple[str, str], ast.FaultHandler] = {}
        #: The names of the scenarios, which no code refers to.
        self.scenarios: set[str] = set()
        self.events: dict[str, EventDecl] = {}
        self.roles: tuple[t.Role, ...] = ()
        self.generics: dict[str, Type | int] = {}  # the type parameters of what is being checked
        self.functions_named: dict[str, list[ast.Function]] = {}
        self.labels: dict[str, frozenset[str]] = {}  # of the processes of a role
        self.label_tests: set[LabelTest] = set()
        #: The parameters of each action, by its role and name. They may have got a suffix from `fresh`.
        self.action_parameters: dict[tuple[str, str], tuple[Param, ...]] = {}
        self.all_labels: list[str] = []
        self.threads = 1  # the most threads that a node has
        self.senders: dict[str, t.Role | t.NodeId] = {}  # of a kind of message
        self.sending_roles: dict[str, list[t.Role]] = {}
        self.receivers: dict[str, t.Role | t.NodeId] = {}
        self.histories: dict[str, History] = {}
        self.transaction_keys: dict[str, Type] = {}  # by instance
        self.told_of_none: set[str] = set()  # histories with an event that may be of `none`
        #: For a broadcast and a role, whether the first `deliver` in that role names the role.
        self.delivers_as_pool: dict[tuple[str, str], bool] = {}
        self.objects: dict[tuple[str, tuple[Type | int, ...]], History | None] = {}  # declared ones
        self.misconfigured: dict[str, Type] = {}  # constant -> type of all values it may take
        #: For a constant, a top-level function or another constant whose value depends on it.
        self.top_level_users: dict[str, str] = {}
        self.looking: set[str] = set()  # the functions that look at the state
        #: The doubts about patterns and notation that could be meant either way.
        self.ambiguities: list[Diagnostic] = []
        #: By the place of a quantifier, the error that applies if an operand in it may be undefined.
        self.ambiguous_if_undefined: dict[Span, Diagnostic] = {}
        #: The constructs of this spec to which earlier releases gave a wrong meaning.
        self.corrected: set[Corrected] = set()
        self.busy: list[str] = []  # what is being checked, the innermost last
        self._used_names: set[str] = set()

    @property
    def declared(self) -> dict[str, Declared]:
        """The top-level declarations."""
        return self._visible.declared

    @property
    def types(self) -> dict[str, Type]:
        """The named types that have been checked."""
        return self._visible.types

    @property
    def members(self) -> dict[str, list[tuple[str, int]]]:
        """For each member of an enum, the enums that have it, with its number there."""
        return self._visible.members

    @property
    def is_in_mapping(self) -> bool:
        """Whether the text that is being checked is that of a refinement mapping."""
        return self._visible is not self._own

    # ------------------------------------------------------------ declaring

    def declare(self, name: ast.Ident, node: Node, role: str = "") -> bool:
        """Note a declaration; a second one of the same name is a problem, and not noted."""
        table = self.role_members.setdefault(role, {}) if role else self.declared
        if not role and name.text in BUILT_IN and not isinstance(node, _PROPERTIES):
            message = f"`{name.text}` is a built-in type"
            self.problems.add("D202", name.span, message, help="choose another name")
        earlier = table.get(name.text)
        if earlier is not None:
            # The resolver cannot know that one role gets both `role` blocks of a component.
            if split_qualified(name.text)[1] not in self.forgiven:
                notes = (Note(locate_name(earlier.node), "first declared here"),)
                message = f"`{name.text}` is declared twice"
                self.problems.add(
                    "D202", name.span, message, notes=notes, help="rename one of them"
                )
            return False
        table[name.text] = Declared(node, role)
        return True

    def fresh(self, name: str) -> str:
        """A local name that is used nowhere else."""
        unique, n = name, 2
        while unique in self._used_names:
            unique, n = numbered(name, n), n + 1
        self._used_names.add(unique)
        return unique

    @contextmanager
    def unit(self) -> Iterator[None]:
        """Check an action or a function, whose local names are its own."""
        outer, self._used_names = self._used_names, {"self"}
        try:
            yield
        finally:
            self._used_names = outer

    @contextmanager
    def checking(self, name: str) -> Iterator[None]:
        """Check a declaration; while that goes on, one that needs it is declared by itself."""
        self.busy.append(name)
        try:
            yield
        finally:
            self.busy.pop()

    @contextmanager
    def checking_global(self, name: str) -> Iterator[None]:
        """Check a declaration on its first use, without the type parameters of the code that uses it."""
        with self.with_generics({}), self.checking(name):
            yield

    # ------------------------------------------------------------ looking up

    def node_type(self) -> t.NodeId:
        """`Node`"""
        return t.NodeId(self.roles)

    def message_type(self) -> t.Message:
        """`message`"""
        return t.Message(self.messages)

    def noted(self, name: str, written: Iterable[ast.Param], types: dict[str, Type]) -> None:
        """Note the fields of a record or a message."""
        defaults = {p.name.text: p.default for p in written if p.default is not None}
        self.fields[name] = Fields(types, {**defaults}, self.generics)

    def find_fields(self, name: str, parts: tuple[tuple[str, Type], ...]) -> Fields:
        """Return the fields of the record or the variant that has a name and these `parts`.

        In a refinement mapping, an abstract one may have the name of a concrete one. So may a concrete
        one that has replaced a type of an abstract spec.
        """
        fields = self.fields.get(name)
        concrete = self.concrete_fields.get(name)
        is_own = fields is not None and fields.has_parts(parts)
        if concrete is not None and concrete.has_parts(parts) and not is_own:
            if concrete.defaults:
                self.corrected.add(Corrected.MAPPED_DEFAULTS)
            if fields is not None and fields.defaults:
                self.corrected.add(Corrected.OTHER_SPEC)
            return concrete

        abstract = self._visible.abstract_fields.get(name)
        if fields is None:
            return abstract or NO_FIELDS
        if abstract is None or is_own:
            return fields
        self.corrected.add(Corrected.ABSTRACT_FIELDS)
        return abstract

    def has_abstract_namesake(self, name: str) -> bool:
        """Return whether, in a refinement mapping, both specs have a variant, with different fields."""
        fields = self.fields.get(name)
        abstract = self._visible.abstract_fields.get(name)
        if fields is None or abstract is None:
            return False
        return not fields.has_parts(abstract.types.items())

    @contextmanager
    def with_generics(self, given: dict[str, Type | int]) -> Iterator[None]:
        """Check the text of another declaration, with its type parameters bound.

        It sees only the names of its own spec, even if a refinement mapping uses it.
        """
        outer = self.generics, self._visible
        self.generics, self._visible = given, self._own
        try:
            yield
        finally:
            self.generics, self._visible = outer

    @contextmanager
    def checking_mapping(self, visible: Visible) -> Iterator[None]:
        """Check the text of a refinement mapping, which also sees abstract names."""
        self._visible = visible
        try:
            yield
        finally:
            self._visible = self._own

    def _may_suggest(self, name: str, at: Span) -> bool:
        """Generated names are never suggested, and a component's internals only in its own code."""
        home = self.internals.get(name, at)
        return (
            written(name) == name
            and home.source is at.source
            and home.start <= at.start <= home.end
        )

    def suggest_variables(self, member: str) -> str:
        """Return the end of a hint: the visible shared variables of the instance that has a member."""
        instance = member.rpartition(".")[0]
        visible = [
            f"`{name}`"
            for name, one in self.declared.items()
            if isinstance(one.node, ast.Variable)
            and one.node.instance == instance
            and not one.node.is_hidden
            and one.node.storage != "ghost"
        ]
        return f"; guards and properties can read {', '.join(visible)}" if visible else ""

    def unknown(
        self, name: str, span: Span, what: str, known: Iterable[str], *, few: bool = False,
        help: str = "",
    ) -> None:  # fmt: skip
        """Report a name that is not declared, unless the part that may declare it is broken.

        Of `few` names all are said if none is near, and no help is given.
        """
        _, member = split_qualified(written(name))
        if member in self.forgiven:
            return
        candidates = [one for one in known if self._may_suggest(one, span)]
        if written(name) != name:  # it has a namesake that the code cannot see
            name = written(name)
            help = f"the user's `{name}` is not visible here; pass it as a constant or a parameter"
        owners = [f"`{role}`" for role, members in self.role_members.items() if name in members]
        if owners and "." in name:
            help = f"only the code of {' or '.join(owners)} has this member of the component"
            help += self.suggest_variables(name)
        help = help or did_you_mean(name, candidates)
        notes: tuple[Note, ...] = ()
        if few and candidates and not help:
            help = f"the choices are {', '.join(f'`{one}`' for one in candidates)}"
        near = help[len("did you mean `") : -2]
        if near in self.declared and locate_name(self.declared[near].node) is not NOWHERE:
            notes = (
                Note(locate_name(self.declared[near].node), "a similar name is declared here"),
            )
        self.problems.add(
            "D201",
            span,
            f"unknown {what} `{name}`",
            label="not declared here",
            help=help,
            notes=notes,
        )


def locate_name(node: Node) -> Span:
    """Where the name of a declaration stands."""
    name = getattr(node, "name", None)
    return name.span if isinstance(name, ast.Ident) else node.span


def role_env(role: t.Role, mode: Mode = Mode.CODE) -> Env:
    """The environment of a role's code."""
    return Env({SELF: x.Local(SELF, role)}, mode, role)

"""The syntax tree: what was written, before names and types are known.

One class for each rule of `grammar.lark`, its fields the rule's children in order. Nothing here
knows a type or a value.
"""

from __future__ import annotations

from typing import TypeAlias

from dsmc.base.frozen import Node


class Broken(Node):
    """A part that could not be parsed. It was reported; everything after ignores it."""

    text: str


# ---------------------------------------------------------------- names


class Ident(Node):
    """A name. That of a member of a component contains dots."""

    text: str


class Quoted(Node):
    """`"spec.dsm"`, without the quotes."""

    text: str


class Dotted(Node):
    items: tuple[Ident, ...]


class Path(Node):
    """`Client.1.write`: names and numbers."""

    items: tuple[Ident | Number, ...]


# ---------------------------------------------------------------- types


class TypeName(Node):
    name: Ident


class GenericType(Node):
    """`set<T>`, `map<K, V>`, `vclock<R, 3>`: arguments are types or numbers."""

    name: str
    arguments: tuple[Type | Expr, ...]


class RangeType(Node):
    low: Expr
    high: Expr


class TupleType(Node):
    items: tuple[Type, ...]


Type: TypeAlias = "TypeName | GenericType | RangeType | TupleType"


# ---------------------------------------------------------------- expressions


class Number(Node):
    value: int


class Truth(Node):
    value: bool


class Name(Node):
    ident: Ident


class OwnNode(Node):
    """`self`"""


class OtherNodes(Node):
    """`others`: the nodes of this role but `self`."""


class Nothing(Node):
    """`none`"""


class Something(Node):
    """`some(x)`"""

    value: Expr


class TupleValue(Node):
    items: tuple[Expr, ...]


class SetValue(Node):
    items: tuple[Expr, ...]


class SeqValue(Node):
    items: tuple[Expr, ...]


class Entry(Node):
    key: Expr
    value: Expr


class MapValue(Node):
    items: tuple[Entry, ...]


class Binder(Node):
    """`x, y in S where p`"""

    names: tuple[Ident, ...]
    domain: Expr
    where: Expr | None


class Comprehension(Node):
    """`for x in S, y in T if p`"""

    binders: tuple[Binder, ...]
    condition: Expr | None


class SetComprehension(Node):
    value: Expr
    each: Comprehension


class SeqComprehension(Node):
    value: Expr
    each: Comprehension


class MapComprehension(Node):
    entry: Entry
    each: Comprehension


class Fold(Node):
    """`sum(e for x in S if p)`: a call whose argument is a comprehension."""

    function: Expr
    value: Expr
    each: Comprehension


class Quantified(Node):
    """`forall`, `exists`, `the` or `choose`."""

    word: str
    binders: tuple[Binder, ...]
    body: Expr


class Conditional(Node):
    condition: Expr
    yes: Expr
    no: Expr


class Binary(Node):
    left: Expr
    op: str
    right: Expr


class Negated(Node):
    value: Expr


class Negative(Node):
    value: Expr


class Temporal(Node):
    """`always`, `eventually` or `next` in an `ltl` formula."""

    op: str
    value: Expr


class Interval(Node):
    """`a..b`"""

    low: Expr
    high: Expr


class Member(Node):
    of: Expr
    name: Ident


class Numbered(Node):
    """`t.0` of a tuple, `Value.1` of symbols, `Replica.2` of a role."""

    of: Expr
    number: int


class Index(Node):
    of: Expr
    key: Expr


class OpenSlice(Node):
    """`s[i..]` or `s[..j]`"""

    of: Expr
    low: Expr | None
    high: Expr | None


class NamedArgument(Node):
    name: Ident
    value: Expr


class Call(Node):
    function: Expr
    arguments: tuple[Expr | NamedArgument, ...]


class Opened(Node):
    """`x?`: the content of an option."""

    value: Expr


class Update(Node):
    name: Ident
    value: Expr


class RecordUpdate(Node):
    of: Expr
    updates: tuple[Update, ...]


class MapUpdate(Node):
    of: Expr
    entries: tuple[Entry, ...]


class OldValue(Node):
    """`old(e)`: the value of `e` before the step."""

    value: Expr


class NothingPattern(Node):
    pass


class SomethingPattern(Node):
    """`some(x)`. In place of the name there may be any other pattern."""

    name: InnerPattern


class NamePattern(Node):
    """A member of an enum, a message or a record, with the patterns of its fields."""

    name: str
    bound: tuple[InnerPattern | NamedArgument, ...]


class TuplePattern(Node):
    items: tuple[InnerPattern, ...]


class OrPattern(Node):
    """`a | b` in the pattern of an arm."""

    items: tuple[InnerPattern, ...]


class Alternatives(Node):
    """`a | b` in a pattern that is parsed as an expression, such as the field of a message."""

    items: tuple[Expr, ...]


class Compared(Node):
    """`== x` in a pattern. Expansion replaces it by its value."""

    value: Expr


class ElsePattern(Node):
    pass


ConstructorPattern: TypeAlias = NothingPattern | SomethingPattern | NamePattern | TuplePattern
MatchPattern: TypeAlias = "ConstructorPattern | OrPattern | ElsePattern | Expr"
#: An expression in a pattern is a literal, a qualified name or a comparison.
InnerPattern: TypeAlias = "ConstructorPattern | OrPattern | Ident | Expr"


class Arm(Node):
    pattern: MatchPattern
    value: Expr


class MatchValue(Node):
    subject: Expr
    arms: tuple[Arm, ...]


class LocalValue(Node):
    name: Ident
    value: Expr


class ValueWithLocals(Node):
    """`{ let x = e; …; value }`"""

    locals: tuple[LocalValue, ...]
    value: Expr


Expr: TypeAlias = (
    "Number | Truth | Name | OwnNode | OtherNodes | Nothing | Something | TupleValue | SetValue"
    " | SeqValue | MapValue | SetComprehension | SeqComprehension | MapComprehension | Fold"
    " | Quantified | Conditional | Binary | Negated | Negative | Temporal | Interval | Member"
    " | Numbered | Index | Call | Opened | RecordUpdate | MapUpdate | OldValue | MatchValue"
    " | ValueWithLocals | GenericType | OpenSlice | Alternatives | Compared"
)


# ---------------------------------------------------------------- statements


class Block(Node):
    items: tuple[Statement, ...]


class Let(Node):
    """`let x = e`, or `let (a, (b, c)) = e`."""

    names: tuple[InnerPattern, ...]
    value: Expr


class LocalVariable(Node):
    """`var x: T = e` in a block."""

    name: Ident
    type: Type | None
    value: Expr


class Assign(Node):
    target: Expr
    op: str
    value: Expr


class CallStatement(Node):
    call: Expr


class IfStatement(Node):
    condition: Expr
    then: Block
    orelse: Block | IfStatement | None


class ForStatement(Node):
    name: Ident
    domain: Expr
    where: Expr | None
    body: Block


class WhileStatement(Node):
    condition: Expr
    body: Block


class Loop(Node):
    body: Block


class BreakStatement(Node):
    pass


class StopStatement(Node):
    pass


class Skip(Node):
    pass


class ReturnStatement(Node):
    value: Expr | None = None


class Either(Node):
    branches: tuple[Block, ...]


class Pick(Node):
    name: Ident
    domain: Expr
    where: Expr | None


class AssertStatement(Node):
    condition: Expr
    message: Quoted | None = None
    #: The component that contains it, and the name of the instance. Expansion sets it.
    component: str = ""


class Require(Node):
    condition: Expr


class AwaitStatement(Node):
    condition: Expr


class Send(Node):
    message: Expr
    to: Expr


class Broadcast(Node):
    message: Expr
    to: Expr


class Reply(Node):
    message: Expr


class Emit(Node):
    """`emit won(term)`"""

    event: Ident
    arguments: tuple[Expr | NamedArgument, ...]


class Describe(Node):
    """`emit "read {key}"`. The `text` has `{}` for each value. Expansion names the `instance`."""

    text: str
    values: tuple[Expr, ...]
    instance: str = ""
    #: The word before the text, as in `emit failure "…"`.
    word: Ident | None = None
    #: The first of the instances that `with` joins to it.
    group: str = ""
    #: The standard file that has it, if any. Its span may be moved to the user's code.
    library: str = ""


class ThrowStatement(Node):
    error: Expr | None = None


class Pattern(Node):
    """`Vote(yes)`: a bare lower-case name binds, and any other value must be equal."""

    message: str
    arguments: tuple[Expr | NamedArgument, ...]


class Sender(Node):
    """`from p`, `from Replica` (a role) or `from p in Replica`; `from others` has no name."""

    name: Ident | None
    domain: Expr | None


class MessageArm(Node):
    pattern: Pattern
    sender: Sender | None
    when: Expr | None
    body: Block


class TimeoutArm(Node):
    """`timeout after 3 when g { … }`"""

    body: Block
    when: Expr | None = None
    after: Expr | None = None


class Sleep(Node):
    duration: Expr


class Count(Node):
    """How many: a number, or None for the words `quorum` and `all`."""

    number: Expr | None
    is_all: bool = False
    #: One sender less. Only a mutation sets it, since the language has no `quorum - 1 of`.
    is_lowered: bool = False


class Collect(Node):
    """`2 of Ack(b) from Replica as acks when g { … }`"""

    count: Count
    pattern: Pattern
    sender: Sender | None
    bound: Ident | None
    body: Block
    when: Expr | None = None


class Receive(Node):
    arms: tuple[MessageArm | Collect | TimeoutArm | Broken, ...]


class Atomic(Node):
    body: Block


class OnCommit(Node):
    """`on commit { … }`, or `on commit of instance { … }`"""

    instance: Ident | None
    body: Block


class Lock(Node):
    mutex: Expr
    shared: bool
    body: Block


class Catch(Node):
    """`catch deadlock, serialization_failure { … }`"""

    errors: tuple[Expr, ...]
    body: Block


class TryStatement(Node):
    """`handler` is the plain `catch`, which follows those that name errors."""

    body: Block
    catches: tuple[Catch, ...]
    handler: Block | None


class Interruptible(Node):
    """`try { body } or { interrupt }`"""

    body: Block
    interrupt: Block


class Sync(Node):
    """`sync x`, or `sync` for every buffered variable of the node."""

    name: Ident | None


class Event(Node):
    """`begin reg.write(v)`, `end reg.read -> v`, …"""

    kind: str
    path: Path
    arguments: tuple[Expr | NamedArgument, ...]
    result: Expr | None


class StatementArm(Node):
    pattern: MatchPattern
    body: Block


class MatchStatement(Node):
    subject: Expr
    arms: tuple[StatementArm, ...]


class Labelled(Node):
    label: str
    statement: Statement


Statement: TypeAlias = (
    "Let | Assign | CallStatement | IfStatement | ForStatement | WhileStatement | Loop"
    " | BreakStatement | StopStatement | Skip | ReturnStatement | Either | Pick | AssertStatement"
    " | Require | AwaitStatement | Send | Broadcast | Reply | Receive | Atomic | Lock"
    " | TryStatement | Sync | Event | Emit | MatchStatement | Labelled | LocalVariable | Broken"
    " | Describe | Interruptible | ThrowStatement | OnCommit | Sleep"
)


# ---------------------------------------------------------------- declarations


class SpecName(Node):
    name: Ident


class ImportFile(Node):
    """`import "x.dsm"`"""

    path: Quoted


class Const(Node):
    name: Ident
    type: Type | None
    value: Expr | None


class Assume(Node):
    condition: Expr


class Variant(Node):
    name: Ident
    fields: tuple[Param, ...]


class Enum(Node):
    name: Ident
    members: tuple[Variant, ...]


class Symbols(Node):
    name: Ident
    count: Expr


class Param(Node):
    name: Ident
    type: Type
    default: Expr | None


class Record(Node):
    name: Ident
    parameters: tuple[Ident, ...]
    fields: tuple[Param, ...]


class TypeAlias_(Node):
    name: Ident
    parameters: tuple[Ident, ...]
    type: Type


class Delay(Node):
    """`delay at most 2`"""

    word: Ident
    limit: Expr


class Message(Node):
    name: Ident
    fields: tuple[Param, ...]
    options: tuple[Ident, ...]
    delay: Delay | None = None
    #: The component instance that declares it, once that is expanded.
    instance: str = ""


class EventDeclaration(Node):
    """`event won(term: Term)`"""

    name: Ident
    fields: tuple[Param, ...]


class Function(Node):
    name: Ident
    type_parameters: tuple[Ident, ...]
    parameters: tuple[Param, ...]
    result: Type | None
    body: Expr


class Punctuality(Node):
    """`punctual` or `not punctual` before a member of a role.

    A member is written with at most one. Expansion gives a thread those of its callbacks as well.
    """

    is_punctual: bool


class Procedure(Node):
    name: Ident
    parameters: tuple[Param, ...]
    body: Block
    result: Type | None = None
    is_atomic: bool = False
    #: It belongs to a component with a `hide` line, or is the user's callback for one.
    is_hidden: bool = False
    is_callback: bool = False
    #: Of `on[2] c.f(x)`: the number of threads of the code that calls it.
    threads: Expr | None = None
    #: It is the user's handler of a callback.
    is_handler: bool = False
    #: It is one of a node's `on start` blocks.
    is_hook: bool = False
    #: The component instance that declares it; of joined instances, the first.
    instance: str = ""
    #: Of a callback's handler or an `on start` block: it applies to the threads that run it.
    punctuality: tuple[Punctuality, ...] = ()

    @property
    def needs_thread(self) -> bool:
        """Is it an operation of a component that takes steps of its own?"""
        return self.is_hidden and not self.is_atomic


class StartsAs(Node):
    value: Expr


class StartsIn(Node):
    domain: Expr


class Variable(Node):
    storage: str
    name: Ident
    type: Type
    start: StartsAs | StartsIn | None
    #: Expansion sets these: whether traces omit it, and the instance that shares it.
    is_hidden: bool = False
    instance: str = ""


class Timer(Variable):
    """A variable that counts down as time passes."""


class Clock(Node):
    name: Ident
    type: Type
    drift: Expr | None


class History(Node):
    name: Ident
    type: Type
    start: StartsAs | None


class Answer(Node):
    name: Ident
    type: Type


class Operation(Node):
    name: Ident
    parameters: tuple[Param, ...]
    answer: Answer | None
    when: Expr | None
    after: Expr


class Object(Node):
    name: Ident
    type_parameters: tuple[Ident, ...]
    members: tuple[Variable | Operation | Broken, ...]


class Init(Node):
    body: Block


class Action(Node):
    fairness: str
    name: Ident
    binders: tuple[Binder, ...]
    when: Expr | None
    body: Block
    punctuality: tuple[Punctuality, ...] = ()
    #: Whether it is a `shared` step of a component.
    is_shared: bool = False


class StartCode(Node):
    body: Block


class Timeout(Node):
    name: Ident
    when: Expr | None
    body: Block
    binders: tuple[Binder, ...] = ()
    threads: Expr | None = None
    punctuality: tuple[Punctuality, ...] = ()
    #: Whether it is a `shared` step of a component.
    is_shared: bool = False


class Deadline(Timeout):
    """A timeout that time waits for."""


class Handler(Node):
    pattern: Pattern
    sender: Sender | None
    when: Expr | None
    body: Block
    threads: Expr | None = None
    punctuality: tuple[Punctuality, ...] = ()


class QuorumHandler(Node):
    count: Count
    pattern: Pattern
    sender: Sender | None
    bound: Ident | None
    when: Expr | None
    body: Block
    punctuality: tuple[Punctuality, ...] = ()


Receiver: TypeAlias = Handler | QuorumHandler | MessageArm | Collect


class Hook(Node):
    """`on start { … }`, `on crash { … }` or `on restart { … }`"""

    event: str
    when: Expr | None
    body: Block
    punctuality: tuple[Punctuality, ...] = ()


class Process(Node):
    name: Ident | None
    count: Expr | None
    body: Block
    punctuality: tuple[Punctuality, ...]


class Use(Node):
    """`use name: Component<T> with leader { const N = 3 }`"""

    name: Ident
    component: Ident
    arguments: tuple[Type | Expr, ...]
    constants: tuple[Const, ...]
    leader: Ident | None = None


class Joint(Node):
    """`joint x, N`: the shared variables and constants of which joined instances have one copy."""

    names: tuple[Ident, ...]


RoleMember: TypeAlias = (
    "Variable | Clock | Function | Procedure | Action | StartCode | Timeout | Handler"
    " | QuorumHandler | Hook | Process | Formula | Use | Broken"
)


#: What may be written in a role and means the same as at the top level. The parser moves it there.
Definition: TypeAlias = (
    Const | Assume | Enum | Symbols | Record | TypeAlias_ | Message | EventDeclaration
)


class Role(Node):
    name: Ident
    count: Expr | None
    members: tuple[RoleMember, ...]


class Callback(Node):
    """A procedure that the user of a component defines. `body` is its default."""

    name: Ident
    parameters: tuple[Param, ...]
    result: Type | None
    body: Block | None


class Side(Node):
    """`role P { … }` in a component: members for the role that the type parameter stands for."""

    role: Ident
    members: tuple[RoleMember | Callback, ...]


class FaultHandler(Node):
    """`shared on lose { … }`: what a fault does to a component. Expansion names the `instance`."""

    fault: Ident
    body: Block
    instance: str = ""


class Assumption(Node):
    """`assume "text" when c` in a component: a line for reports."""

    description: Describe
    when: Expr | None


class Shared(Node):
    """`shared var`, `timer`, `fun` or `on` in a component: one for all nodes that use the instance."""

    member: Variable | Function | FaultHandler


class Component(Node):
    name: Ident
    type_parameters: tuple[Ident, ...]
    members: tuple[RoleMember | Declaration | Callback | Side | Shared | Hide | Joint, ...]


class Network(Node):
    kind: Ident
    delay: Delay | None = None


class Detector(Node):
    kind: str


class Servers(Node):
    """`servers A, B`: the roles that are servers, in place of those that dsmc would infer."""

    roles: tuple[Ident, ...]


class Word(Node):
    """A word of a fault; in `Replica.2`, with the number of a node."""

    text: str
    node: Number | None = None


class AtMost(Node):
    limit: Expr


class Over(Node):
    value: Expr


class Within(Node):
    domain: Expr


class Group(Node):
    items: tuple[Expr, ...]


class Groups(Node):
    items: tuple[Group, ...]


FaultPart: TypeAlias = "Word | AtMost | Over | Within | Groups"


class FaultClause(Node):
    """A fault, its parts as written; what they mean is said by the fault's form."""

    parts: tuple[FaultPart, ...]
    when: Expr | None = None


class Faults(Node):
    clauses: tuple[FaultClause | Broken, ...]


class Formula(Node):
    """`invariant`, `transition`, `quiescent`, `ltl`, `eventually`, …"""

    kind: str
    name: Ident
    value: Expr


class Final(Node):
    value: Expr


class Law(Node):
    name: Ident
    binders: tuple[Binder, ...]
    value: Expr


class LeadsTo(Node):
    name: Ident
    trigger: Expr
    goal: Expr
    #: How many of the `forall`s with which the trigger begins cover the goal too.
    shared_foralls: int = 0


class Witness(Node):
    """`reachable name { e }`"""

    name: Ident
    value: Expr


class WitnessAction(Node):
    """`reachable name by action a`"""

    name: Ident
    action: Dotted


class NoDeadlock(Node):
    pass


class NoAnomaly(Node):
    name: str
    arguments: tuple[Expr | NamedArgument, ...]
    excuses: tuple[Ident, ...] = ()


class Guarantee(Node):
    name: str
    arguments: tuple[Expr | NamedArgument, ...]
    is_never_stuck: bool = False
    #: The stricter readings that are not to be checked.
    excuses: tuple[Ident, ...] = ()


class Explore(Node):
    condition: Expr


class Mapped(Node):
    """`votes = e`: the value of an abstract variable, in terms of the concrete state."""

    variable: Dotted
    value: Expr


class Hide(Node):
    variables: tuple[Dotted, ...]


class Refines(Node):
    """`refines voting of "voting.dsm" { … }`"""

    name: Ident
    path: Quoted
    items: tuple[Const | TypeAlias_ | Mapped | Hide | Broken, ...]


class TakesAction(Node):
    path: Path
    arguments: tuple[Expr | NamedArgument, ...] | None


class TakesMessage(Node):
    path: Path
    pattern: Pattern
    sender: Path | None


class TakesStep(Node):
    path: Path
    label: Ident | None


class TakesFault(Node):
    fault: str
    path: Path
    arguments: tuple[Expr | NamedArgument, ...] | None
    sender: Path | None
    to: Path | None


class TakesHeal(Node):
    pass


class TakesPartition(Node):
    groups: Groups


class Expects(Node):
    condition: Expr


class AnySteps(Node):
    """`...`: any number of other steps."""


ScenarioStep: TypeAlias = (
    "TakesAction | TakesMessage | TakesStep | TakesFault | TakesHeal | TakesPartition | Expects"
    " | AnySteps | Broken"
)


class Scenario(Node):
    name: Ident
    impossible: bool
    steps: tuple[ScenarioStep, ...]


class Expect(Node):
    """`expect agreement violated in 7 steps`, as words, and the blocks after `tolerates`."""

    words: tuple[str, ...]
    budgets: tuple[Faults, ...] = ()


class Setting(Node):
    """`explore at most 60 seconds`, as words."""

    words: tuple[str, ...]


ModelItem: TypeAlias = "Const | Faults | Network | Detector | Expect | Explore | Setting | Broken"


class Model(Node):
    name: Ident
    spec: Quoted | None
    items: tuple[ModelItem, ...]


Declaration: TypeAlias = (
    "SpecName | ImportFile | Const | Assume | Enum | Symbols | Record | TypeAlias_ | Message"
    " | Function | Procedure | Variable | History | Object | Init | Action | Process | Role"
    " | Detector | Network | Faults | Formula | Final | Law | LeadsTo | Witness | WitnessAction | Scenario"
    " | NoDeadlock | NoAnomaly | Guarantee | Explore | Refines | Component | Model | EventDeclaration"
    " | Use | FaultHandler | Assumption | Servers"
    " | Broken"
)


class File(Node):
    items: tuple[Declaration, ...]

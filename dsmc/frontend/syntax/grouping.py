"""Finds the formulas that a reader could group in another way than the grammar does.

Example: the grammar takes the second line of

    forall k in holds: k >= 1
    and balance >= 0

into the quantifier, so the balance is not checked while `holds` is empty. Such a mistake usually makes
a property weaker, and the check then passes. So parentheses are required in two cases:

1. A construct could also end before a connective that follows it. This applies to a quantifier whose
   names the rest does not use, to an `else` value, to the operand of a temporal operator, and to the
   right side of `implies` before another one.
2. The lines of a chain suggest another grouping than the precedence of its connectives.

There is an exception to the first case. `exists x in S: p(x) and q` means the same in both groupings, even
if S is empty, and so does `forall x in S: p(x) or q`. That needs three conditions:

1. No operator precedes the quantifier, since it could cover q in only one grouping (`_Finder._check_end`).
2. No other connective or quantifier lies around this one (`operands.list_movable_joints`).
3. `p(x)` always has a value. Otherwise one grouping may stop at an early x, while the other goes on to an
   undefined one. That depends on types, so `typecheck/expressions/regrouping.py` decides it.

`operands.py` defines the terms.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from math import inf
from operator import attrgetter
from typing import NamedTuple, TypeAlias

from lark import Token

from dsmc.base.diagnostics import Diagnostic, Fix
from dsmc.base.limits import poll
from dsmc.base.source import Source, Span
from dsmc.frontend.syntax.operands import (
    OPERATORS,
    find_last_use,
    get_child,
    get_connective,
    get_keyword,
    list_bound_names,
    list_joints,
    list_movable_joints,
    list_shared_foralls,
    walk,
    walk_open_end,
)
from dsmc.frontend.syntax.tree import Tree

AMBIGUOUS = "D111"
#: Each of these pairs means the same in both groupings, as in `always p and always q`.
_DISTRIBUTIVE = (("always", "and"), ("eventually", "or"))


class _Edit(NamedTuple):
    """New text for the source between two offsets."""

    start: int
    end: int
    text: str


_Reading: TypeAlias = tuple[_Edit, ...]


class _Ambiguity(NamedTuple):
    """A formula with two readings, which part ways at one `word`."""

    word: Token
    message: str
    formula: Tree
    #: The reading that the grammar would take, and the one that the author may mean.
    parsed: _Reading
    other: _Reading
    label: str = ""
    #: Whether the readings can differ only if an operand before the word is undefined.
    needs_undefined: bool = False


class AmbiguousFormulas(NamedTuple):
    """The errors for the formulas of a file that have two readings."""

    errors: list[Diagnostic]
    #: By the place of a quantifier, the error that applies only if an operand in it may be undefined.
    if_undefined: dict[Span, Diagnostic]


def find_ambiguous_formulas(
    tree: Tree, tokens: Sequence[Token], source: Source
) -> AmbiguousFormulas:
    """Return an error for each word at which a formula has two readings. The tree has no syntax error."""
    finder = _Finder(tokens)
    found = AmbiguousFormulas([], {})
    reported = set()
    for ambiguity in sorted(finder.search(tree), key=attrgetter("needs_undefined")):
        if ambiguity.word.start_pos in reported:
            continue
        reported.add(ambiguity.word.start_pos)

        error = finder.report(ambiguity, source)
        if ambiguity.needs_undefined:
            quantifier = ambiguity.formula
            found.if_undefined[Span(source, quantifier.start, quantifier.end)] = error
        else:
            found.errors.append(error)
    return found


def _enclose(start: int, end: int) -> _Reading:
    return _Edit(start, start, "("), _Edit(end, end, ")")


def _enclose_node(node: Tree) -> _Reading:
    return _enclose(node.start, node.end)


def _replace(token: Token, text: str) -> _Edit:
    return _Edit(token.start_pos or 0, token.end_pos or 0, text)


def _list_exported_formulas(file: Tree) -> Iterator[Tree]:
    """Yield the formulas that `traces/scenarios/export.py` has copied into a file.

    A scenario that an earlier release saved must still open, although its copies may lack parentheses.
    They are the `expect not (…)` that ends a violation, and the property of `--invariant` or `--reach`.
    """
    declarations = [item for item in file.children if isinstance(item, Tree)]
    scenarios = {_get_name(item, 0): item for item in declarations if item.rule == "scenario"}
    for name, scenario in scenarios.items():
        steps = [step for step in get_child(scenario, -1).children if isinstance(step, Tree)]
        if "_regression" in name and steps and steps[-1].rule == "expects":
            condition = get_child(steps[-1], 0)
            if condition.rule == "negated":
                yield condition

    for item in declarations:
        if item.rule in ("formula", "witness"):
            name = _get_name(item, -2)
            has_scenario = f"{name}_regression" in scenarios or f"{name}_path" in scenarios
            if name.startswith("asked_") and has_scenario:
                yield item


def _get_name(declaration: Tree, position: int) -> str:
    return str(get_child(declaration, position).children[0])


class _Finder:
    """Applies the rules to the parse tree of a file. The tokens give the words and their lines."""

    def __init__(self, tokens: Sequence[Token]) -> None:
        self._tokens = tokens
        #: The nodes that the rule for a node around them has dealt with.
        self._settled: set[Tree] = set()
        #: The nodes that are the last operand of an operator.
        self._operands: set[Tree] = set()

    def search(self, tree: Tree) -> Iterator[_Ambiguity]:
        """Yield the ambiguities, those of outer constructs first."""
        for exported in _list_exported_formulas(tree):
            self._settled.update(walk(exported))

        for node in walk(tree):
            poll()
            if node.rule in OPERATORS:
                self._operands.add(get_child(node, -1))
            if node in self._settled:
                continue

            if node.rule == "leads_to":
                yield from self._check_leads_to(node)
            elif node.rule == "conditional":
                yield from self._check_end(node, "else")
            elif get_keyword(node) in ("forall", "exists"):
                yield from self._check_end(node, get_keyword(node))
                yield from self._check_exists(node)
            elif node.rule in ("quantified", "value_with_locals"):
                # Where `let`, `the` or `choose` begins an expression, an earlier end changes nothing,
                # or is a type error.
                if node in self._operands:
                    yield from self._check_end(node, get_keyword(node) or "let")
            elif get_connective(node):
                yield from self._check_chain(node)

    # ------------------------------------------------------------ constructs with an open end

    def _check_end(self, construct: Tree, keyword: str) -> Iterator[_Ambiguity]:
        """Find the first connective at which the end of a construct matters, or else the first of all."""
        ends = list(self._list_ends(construct, keyword))
        movable = set() if construct in self._operands else list_movable_joints(construct)
        harmful = [ambiguity for joint, ambiguity in ends if joint not in movable]
        if harmful:
            yield harmful[0]
        elif ends:
            _, first = ends[0]
            label = f"{first.label}, which matters if something before it is undefined"
            yield first._replace(label=label, needs_undefined=True)

    def _list_ends(self, construct: Tree, keyword: str) -> Iterator[tuple[Tree, _Ambiguity]]:
        """Yield each connective before which a construct could end, and leave no name unbound."""
        last_use = -1
        is_new_chain = True
        for part in walk_open_end(construct):
            last_use = max(last_use, find_last_use(list_bound_names(part), part))
            if part.rule == "conditional" and construct.rule == "conditional":
                self._settled.add(part)  # an `else if` ends with the first `if`

            for joint in list_joints(part) if is_new_chain else ():
                left_end = get_child(joint, 0).outer_end
                if last_use < left_end:
                    word = self._find_word(joint)
                    ambiguity = _Ambiguity(
                        word,
                        f"`{keyword}` needs parentheses before `{word}`",
                        construct,
                        parsed=_enclose_node(part),
                        other=_enclose(construct.start, left_end),
                        label=f"this may be inside or outside the `{keyword}`",
                    )
                    yield joint, ambiguity
            is_new_chain = not get_connective(part)

    def _check_exists(self, quantifier: Tree) -> Iterator[_Ambiguity]:
        """Find `exists x in S: p implies q`, which is true as soon as p is false for one x."""
        body = get_child(quantifier, -1)
        while body.rule == "value_with_locals":
            body = get_child(body, -1)
        if get_keyword(quantifier) != "exists" or get_connective(body) != "implies":
            return

        word = self._find_word(body)
        conjunction = [_replace(word, "and")]
        for side in (get_child(body, 0), get_child(body, -1)):
            if get_connective(side) == "or":
                conjunction += _enclose_node(side)
        yield _Ambiguity(
            word,
            "an implication inside `exists` needs parentheses",
            quantifier,
            parsed=_enclose_node(body),
            other=tuple(conjunction),
            label="one value for which the left side is false satisfies the `exists`",
        )

    def _check_leads_to(self, leads_to: Tree) -> Iterator[_Ambiguity]:
        """Find a `forall` that could end before `leads to`, or cover its right side too.

        `forall c in Client: c.waiting leads to served` may require service only once all clients wait,
        or for each that waits. The second is the same as with `exists` on the left side.
        """
        shared = list_shared_foralls(leads_to)
        self._settled.update(shared)
        trigger = get_child(leads_to, 1)
        foralls = [part for part in walk_open_end(trigger) if get_keyword(part) == "forall"]
        unshared = foralls[len(shared) :]
        if not unshared:
            return

        brackets = _enclose_node(unshared[0])
        keywords = (self._tokens[self._locate(forall.start)] for forall in unshared)
        yield _Ambiguity(
            self._tokens[self._locate(trigger.outer_end)],
            "`forall` needs parentheses before `leads to`",
            leads_to,
            parsed=brackets,
            other=(*brackets, *(_replace(keyword, "exists") for keyword in keywords)),
            label="this may apply once all values satisfy the left side, or as soon as one does",
        )

    # ------------------------------------------------------------ chains

    def _check_chain(self, chain: Tree) -> Iterator[_Ambiguity]:
        joints = list_joints(chain)
        self._settled.update(joints)
        for joint in joints:
            yield from self._check_temporal_operand(joint, chain)
            yield from self._check_until(joint, chain)

        # A chain that seems to say something else is reported once, since one bracket may mend it.
        misleading = self._check_implications(chain, joints) or self._check_lines(chain, joints)
        if misleading:
            yield misleading

    def _check_temporal_operand(self, joint: Tree, chain: Tree) -> Iterator[_Ambiguity]:
        """Find a temporal operator whose operand ends at this connective, as in `always p or q`."""
        left = get_child(joint, 0)
        right = get_child(joint, -1)
        for part in walk_open_end(left):
            if part.rule != "temporal" and get_connective(part) != "until":
                continue
            operator = get_keyword(part) or "until"
            word = self._find_word(joint)
            is_operand = part is left or get_connective(left) == word
            if is_operand and (operator, word) in _DISTRIBUTIVE and get_keyword(right) == operator:
                return
            yield _Ambiguity(
                word,
                f"`{operator}` needs parentheses before `{word}`",
                chain,
                parsed=_enclose_node(part),
                other=_enclose(get_child(part, -1).outer_start, joint.end),
                label=f"this may be inside or outside the `{operator}`",
            )
            return

    def _check_until(self, joint: Tree, chain: Tree) -> Iterator[_Ambiguity]:
        """Find `p or q until r`: the left operand of `until` could also begin earlier."""
        until = get_child(joint, -1)
        if get_connective(joint) in ("and", "or") and get_connective(until) == "until":
            word = self._find_word(joint)
            yield _Ambiguity(
                word,
                f"`until` needs parentheses after `{word}`",
                chain,
                parsed=_enclose_node(until),
                other=_enclose(joint.start, get_child(until, 0).outer_end),
                label="this may be inside or outside the `until`",
            )

    def _check_implications(self, chain: Tree, joints: list[Tree]) -> _Ambiguity | None:
        """Find an `implies` that follows another, as in `a implies b and c implies d`."""
        for first in joints:
            second = get_child(first, -1)
            if get_connective(first) != "implies" or get_connective(second) != "implies":
                continue

            middle = get_child(second, 0)
            if between := list_joints(middle):
                # The author probably means two implications, which a connective in the middle joins.
                divider = min(between, key=self._measure_depth)
                other = (
                    *_enclose(first.start, get_child(divider, 0).outer_end),
                    *_enclose(get_child(divider, -1).outer_start, second.end),
                )
            else:
                other = _enclose(first.start, middle.outer_end)
            word = self._find_word(second)
            message = "`implies` needs parentheses after another `implies`"
            return _Ambiguity(word, message, chain, parsed=_enclose_node(second), other=other)
        return None

    def _check_lines(self, chain: Tree, joints: list[Tree]) -> _Ambiguity | None:
        """Find a connective that the lines set above one that binds more loosely.

        In `a implies b`, followed by a line `and c`, the lines say that `and` joins the whole.
        """
        for loose in joints:
            left = get_child(loose, 0)
            right = get_child(loose, -1)
            if get_connective(left) == get_connective(loose):
                left = get_child(
                    left, -1
                )  # in `a or b or c`, the neighbour of the second `or` is `b`
            for side in (left, right):
                if not get_connective(side):
                    continue
                tight = min(list_joints(side), key=self._measure_depth)
                if self._measure_depth(tight) >= self._measure_depth(loose):
                    continue

                if side is left:
                    other = _enclose(get_child(tight, -1).outer_start, loose.end)
                else:
                    other = _enclose(loose.start, get_child(tight, 0).outer_end)
                word = self._find_word(tight)
                return _Ambiguity(
                    word,
                    "the lines of this formula suggest another grouping than its precedence",
                    chain,
                    parsed=_enclose_node(side),
                    other=other,
                    label=f"`{word}` binds more tightly than `{get_connective(loose)}`",
                )
        return None

    def _measure_depth(self, joint: Tree) -> float:
        """Return the column of the line that begins at a connective, or infinity if none does."""
        place = self._locate(get_child(joint, 0).outer_end)
        before, word, after = self._tokens[place - 1 : place + 2]
        if word.line != before.line:
            return word.column or 0
        if after.line != word.line:
            return after.column or 0
        return inf

    # ------------------------------------------------------------ tokens

    def _locate(self, offset: int) -> int:
        """Return the index of the first token that begins at or after an offset."""
        return bisect_left(self._tokens, offset, key=lambda token: token.start_pos or 0)

    def _find_word(self, joint: Tree) -> Token:
        return self._tokens[self._locate(get_child(joint, 0).outer_end)]

    def report(self, ambiguity: _Ambiguity, source: Source) -> Diagnostic:
        """Return the error, with both readings in its help and as fixes for an editor."""
        texts = []
        fixes = []
        for reading in (ambiguity.other, ambiguity.parsed):
            text = self._quote(ambiguity.formula, reading)
            edits = tuple((Span(source, edit.start, edit.end), edit.text) for edit in reading)
            texts.append(f"`{text}`")
            fixes.append(Fix(f"Write `{text}`", edits))

        word = ambiguity.word
        span = Span(source, word.start_pos or 0, word.end_pos or 0)
        help = f"write {' or '.join(texts)}"
        return Diagnostic(
            AMBIGUOUS, ambiguity.message, span, ambiguity.label, help, fixes=tuple(fixes)
        )

    def _quote(self, formula: Tree, reading: _Reading) -> str:
        """Return a reading of a formula on one line, without comments."""
        text = ""
        position = formula.start
        for token in self._tokens[self._locate(formula.start) : self._locate(formula.end)]:
            if token.type == "_SEP":  # between the arms of a `match`
                text += ";"
                continue
            start, end, spelling = _replace(token, str(token))
            if start > position:
                text += " "
            if _Edit(start, start, "(") in reading:
                text += "("
            replacements = (edit.text for edit in reading if (edit.start, edit.end) == (start, end))
            text += next(replacements, spelling)
            if _Edit(end, end, ")") in reading:
                text += ")"
            position = end
        return text

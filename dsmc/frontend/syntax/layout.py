"""Between the lexer and the parser: where statements end, which braces are sets, comments apart.

The parser is LALR(1), so two things that people read without effort are decided here, by looking
at the token before: whether a newline ends a statement, and whether `{` opens a block or a set.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from lark import Token

#: What the parser does not see.
UNSEEN = ("DOC", "NEWLINE", "COMMENT", "ALLOW", "SPACE")
_CLOSING = {"LPAR": "RPAR", "LSQB": "RSQB", "_LSET": "_RSET"}

#: After these a value is expected: a `{` opens a set, and a newline does not end anything.
_VALUE_AFTER = frozenset(
    "COMMA EQUAL BECOMES ADDS REMOVES COLON _ARROW PLUS MINUS STAR _DOTS EQUALS DIFFERS LESSTHAN"
    " AT_MOST AT_LEAST VBAR IN AND NOT IMPLIES IFF UNION INTERSECT WITHOUT SUBSET DIV MOD THEN WHEN"
    " _ELSE_VALUE WHERE WITH UNTIL LPAR LSQB _LSET POWER SHIFT_LEFT SHIFT_RIGHT".split()
)
#: After these too a `{` opens a set, though a newline is not swallowed.
_SET_AFTER = _VALUE_AFTER | frozenset(
    "IF WHILE ASSERT REQUIRE AWAIT EXPECT RETURN TO PARTITION MATCH _SLEEP _AFTER _LBRACE _SEP".split()
)
_NO_END_AFTER = _VALUE_AFTER | {"DOT", "_GIVES", "OR", "ELSE", "CATCH"}
#: The signs and words that need an operand after them.
OPERATORS = (_VALUE_AFTER | {"DOT", "OR"}) - {"COMMA", *_CLOSING}
#: A line that begins with one of these goes on with the line before.
_NO_END_BEFORE = frozenset(
    "AND OR IMPLIES IFF UNION INTERSECT WITHOUT SUBSET DIV MOD IN THEN ELSE _ELSE_VALUE CATCH WHEN"
    " WHERE WITH UNTIL DOT COMMA RPAR RSQB EQUALS DIFFERS LESSTHAN AT_MOST MORETHAN AT_LEAST PLUS STAR MINUS"
    " _DOTS _ARROW _GIVES VBAR QMARK LEADS POWER SHIFT_LEFT SHIFT_RIGHT".split()
)
#: Words that begin a declaration or a statement and cannot stand in a value.
_STARTERS = frozenset(
    "ACTION ON VAR STABLE VOLATILE BUFFERED GHOST SEND BROADCAST REPLY PICK EITHER INVARIANT MESSAGE"
    " FAULTS REACHABLE QUIESCENT TRANSITION IMPORT".split()
)
#: Declarations whose braces hold a value, not statements.
_VALUE_HEADS = frozenset(
    "INVARIANT TRANSITION QUIESCENT LTL EVENTUALLY ALWAYS REACHABLE FINAL LAW NEVER STUCK".split()
)
#: The kinds of the braces of a `match`: as a statement and as a value.
_MATCHES = ("match code", "match value")


#: Words of the language that can also be names.
CONTEXTUAL = frozenset(
    "ALL AS AT BEGIN BY CLOCK CRASH DEADLOCK DRIFT END EXPECT FINAL FROM HEAL HISTORY HOLD LEADS MOST"
    " NO OBJECT OF OVER PARTITION QUORUM REFUSED RESTART SHARED SPEC START STEP STEPS STRONG TO TYPE"
    " DEADLINE DETECTOR TIMER EVENT EMIT THROW"
    " UNKNOWN UNTIL FAIR SYMBOLS EXPLORE INIT MODEL ROLE RECORD NETWORK LAW SCENARIO GUARANTEE ENUM"
    " CONST FUN PROC ASSUME PROCESS TIMEOUT".split()
)
#: For highlighting: matches `sleep` and `timeout after` before a duration.
TIMED_WAIT = r"\b(?:sleep|timeout +after)(?= +(?!(?:and|in|of|or|then|else|when|where)\b)\w)"
#: The words that can follow the modifier `punctual`, and its pattern for highlighting.
_ROUTINES = ("action", "deadline", "fair", "on", "process", "strong", "timeout")
PUNCTUAL = rf"\bpunctual(?= +(?:{'|'.join(_ROUTINES)})\b)"
#: For highlighting: `servers` before the name of a role.
SERVERS = r"^servers(?= +[A-Za-z_])"
#: The start of an allowance, such as `allow D871`.
ALLOW = r"\ballow(?=[ \t]+D[0-9]+\b)"
#: For highlighting: each of these words alone is a name.
NEVER_STUCK = r"\bnever +stuck\b"
#: For highlighting: `excuses` before the name of a reading.
EXCUSES = r"\bexcuses(?= +(?!(?:and|in|of|or|then|else|when|where)\b)[a-z])"
#: Keywords only at the beginning of a declaration, a role member or a line of a model.
_DECLARING = frozenset(("DEADLINE", "DETECTOR", "TIMER"))
#: Keywords only at the beginning of a declaration or a statement, with a name after them on the same line.
_NAMING = frozenset(("EVENT", "EMIT", "THROW"))
#: Words that are names where a value or a name is expected, and after which a `{` opens a set else.
_PERHAPS_NAMES = frozenset(("EXPECT", "PARTITION", "TO", "UNTIL"))
_NAME_AFTER = (_SET_AFTER - {"_LBRACE", "_SEP"}) | _VALUE_HEADS | {"LOCK", "FROM", "PROCESS", "OR"}


def ends_between(last: str, first: str, second: str) -> bool:
    """Does a newline between two types of tokens end a statement? `second` stands after the `first`."""
    is_name = (first == "LEADS" and second != "TO") or (
        first == "UNTIL" and second in _NAMES_BEFORE
    )
    return last not in _NO_END_AFTER and (is_name or first not in _NO_END_BEFORE)


#: What stands before one of these is a name.
_NAMES_BEFORE = frozenset(("BECOMES", "ADDS", "REMOVES", "COLON"))


def _find_next(tokens: list[Token], position: int) -> Token:
    """Return the token after a position, which may be a newline or a comment."""
    later = (tokens[n] for n in range(position + 1, len(tokens)))
    return next((token for token in later if token.type != "SPACE"), Token("", ""))


class Layout:
    """The tokens of a file, ready for the parser, and what was set aside on the way.

    `docs` maps the offset of a declaration's first token to the text of its doc comment.
    """

    def __init__(self) -> None:
        self.docs: dict[int, str] = {}
        self._doc: list[str] = []
        self._open: list[str] = []  # the kinds of the brackets that are open
        self._thens: list[int] = [0]  # for each of them, `then`s that wait for their `else`
        self._head = ""  # type of the first token of the current statement
        self._length = 0  # its tokens so far, without labels
        self._previous = "_SEP"
        self._matches: list[str] = []  # the kinds of the `match`es whose braces are still to come
        self._pending: Token | None = None
        self._receives: set[int] = set()  # the depths of the open braces that follow `receive`

    def arrange(self, tokens: Iterable[Token]) -> Iterator[Token]:
        """The tokens that the parser shall see."""
        told = list(tokens)
        words = [token for token in told if token.type not in UNSEEN]
        following = iter([*words[1:], Token("", "")])
        for position, token in enumerate(told):
            if token.type == "DOC":
                self._doc.append(token[2:].strip())
            elif token.type == "NEWLINE":
                self._pending = self._pending or token
            elif token.type not in UNSEEN:
                after = next(following)
                if token.type == "UNTIL" and self._pending and self._open[-1:] == ["code"]:
                    token = Token.new_borrow_pos("NAME", token.value, token)  # code has no formulas
                yield from self._ended_before(token, after.type)
                if self._is_name(token.type, after.type) or self._lacks_name(token, after):
                    token = Token.new_borrow_pos("NAME", token.value, token)
                elif token.type == "ON" and after == "commit" and self._open[-1:] == ["code"]:
                    token = Token.new_borrow_pos("_ON_COMMIT", token.value, token)
                elif token.value == "sleep" and self._is_sleep(_find_next(told, position)):
                    token = Token.new_borrow_pos("_SLEEP", token.value, token)
                elif (
                    token.value == "after" and self._previous == "TIMEOUT" and self._is_in_receive()
                ):
                    token = Token.new_borrow_pos("_AFTER", token.value, token)
                elif token.value == "punctual" and self._is_modifier(_find_next(told, position)):
                    token = Token.new_borrow_pos("_PUNCTUAL", token.value, token)
                elif token.value == "servers" and self._names_roles(_find_next(told, position)):
                    token = Token.new_borrow_pos("_SERVERS", token.value, token)
                elif token.value == "never" and self._is_never_stuck(_find_next(told, position)):
                    token = Token.new_borrow_pos("NEVER", token.value, token)
                elif self._previous == "NEVER":
                    token = Token.new_borrow_pos("STUCK", token.value, token)
                elif token.value == "excuses" and self._follows_guarantee():
                    token = Token.new_borrow_pos("_EXCUSES", token.value, token)
                yield self._placed(token)

    def _is_name(self, kind: str, following: str) -> bool:
        """Is it a contextual keyword that stands where it has no meaning?"""
        begins = self._previous in ("_SEP", "_LBRACE")
        if kind in CONTEXTUAL and following == "DOT":
            return True
        if kind == "WITH":  # a word of a fault line, unless it updates a record or a map
            return self._open[-1:] == ["faults"] and following not in ("LBRACE", "LSQB")
        if kind in ("REFINES", "COMPONENT"):
            return not begins or bool(self._open) or following == "COLON"
        if kind == "USE" and not self._open:
            return not begins or following == "COLON"
        if kind in ("USE", "CALLBACK"):
            return not begins or self._open[-1:] != ["members"]
        if kind in ("HIDE", "JOINT"):
            is_inside = self._open in (["refines"], ["members"])
            return not begins or not is_inside or following in ("EQUAL", "DOT")
        return kind in _DECLARING and not self._declares(following)

    def _lacks_name(self, token: Token, following: Token) -> bool:
        """Is it an `event`, `emit` or `throw` that is not the keyword before a name?"""
        if token.type not in _NAMING:
            return False
        begins = self._previous in ("_SEP", "_LBRACE", "COLON") and self._open[-1:] in (
            [],
            ["code"],
            ["members"],
        )
        is_operator = following.type in _NO_END_BEFORE - {"LEADS"}
        is_name = following.isidentifier() and following.line == token.line and not is_operator
        return not (begins and (is_name or (token.type, following.type) == ("EMIT", "STRING")))

    def _is_sleep(self, following: Token) -> bool:
        """Does `sleep` begin a statement, with a value after it? `sleep(…)` is a call."""
        if self._open[-1:] != ["code"] or self._is_in_receive():
            return False
        is_first = self._previous in ("_SEP", "_LBRACE")
        if following.type == "MINUS":
            return is_first
        is_word = following.isidentifier() and following.type not in _NO_END_BEFORE - _PERHAPS_NAMES
        is_labelled = (self._previous, self._length) == ("COLON", 2)
        return (is_first or is_labelled) and (is_word or following.type == "INT")

    def _is_modifier(self, following: Token) -> bool:
        """Does `punctual` or `not punctual` begin a declaration, with code after it?"""
        begins = self._previous in ("_SEP", "_LBRACE") or (self._head, self._length) == ("NOT", 1)
        return begins and self._open[-1:] in ([], ["members"]) and following.value in _ROUTINES

    def _names_roles(self, following: Token) -> bool:
        """Does `servers` begin a top-level declaration, with a name after it?"""
        return self._previous == "_SEP" and not self._open and following.type == "NAME"

    def _is_never_stuck(self, following: Token) -> bool:
        """Does `never stuck` begin a declaration, or follow the arguments of a guarantee?"""
        begins = self._previous in ("_SEP", "_LBRACE")
        ends_guarantee = self._head == "GUARANTEE" and self._previous == "RPAR"
        is_declaration = self._open[-1:] in ([], ["members"])
        return (begins or ends_guarantee) and is_declaration and following.value == "stuck"

    def _follows_guarantee(self) -> bool:
        """Has a guarantee just ended, with its arguments or with `never stuck`?"""
        is_declaration = self._open[-1:] in ([], ["members"])
        has_ended = self._previous in ("RPAR", "STUCK")
        return is_declaration and has_ended and self._head in ("GUARANTEE", "NO")

    def _is_in_receive(self) -> bool:
        """Do the innermost braces hold the arms of a `receive`?"""
        return len(self._open) in self._receives

    def _declares(self, following: str) -> bool:
        modifiers = ("_PUNCTUAL", "VOLATILE", "STABLE", "GHOST", "SHARED")
        begins = self._previous in ("_SEP", "_LBRACE", *modifiers)
        is_outer = len(self._open) <= 1 or self._open[-1] == "members"
        return begins and is_outer and following not in ("DOT", "LPAR", "COLON")

    def _ended_before(self, token: Token, following: str) -> Iterator[Token]:
        newline, self._pending = self._pending, None
        # Only a line break continues an expression, so `x := ; y` does not assign `y`.
        lacks_operand = newline == ";" and self._previous in OPERATORS
        if newline is not None and (self._ends(token, following) or lacks_operand):
            self._previous = "_SEP"
            yield Token.new_borrow_pos("_SEP", "\n", newline)

    def _ends(self, token: Token, following: str) -> bool:
        if token.type in _STARTERS:
            self._close_values()
        inside_value = bool(self._open) and self._open[-1] in _CLOSING
        return (
            not inside_value
            and self._previous not in ("_SEP", "_LBRACE")
            and token.type != "RBRACE"
            and ends_between(
                self._previous, "NAME" if self._is_case(token) else token.type, following
            )
        )

    def _is_case(self, token: Token) -> bool:
        """Is it the `else` of a `match`?"""
        inside = self._open[-1] if self._open else ""
        return token.type == "ELSE" and inside in _MATCHES and not self._thens[-1]

    def _placed(self, token: Token) -> Token:
        if self._doc:
            self.docs[token.start_pos or 0] = "\n".join(self._doc)
            self._doc = []
        is_labelled = (self._previous, self._length, self._open[-1:]) == ("COLON", 2, ["code"])
        if self._previous in ("_SEP", "_LBRACE") or is_labelled:
            self._head, self._length = token.type, 0
        self._length += 1
        kind = self._kind(token)
        is_field = self._previous == "DOT"
        is_name = is_field or (kind in _PERHAPS_NAMES and self._previous in _NAME_AFTER)
        if kind == "OR" and self._previous != "_RBRACE":
            self._previous = "AND"  # it joins values, and not the blocks of an `either`
        else:
            self._previous = "NAME" if is_name else kind
        return token if kind == token.type else Token.new_borrow_pos(kind, token.value, token)

    def _kind(self, token: Token) -> str:
        """The type of token that the parser shall see."""
        match token.type:
            case "LBRACE":
                return self._opening_brace()
            case "MATCH":
                is_statement = self._length == 1 and self._open[-1:] == ["code"]
                self._matches.append("match code" if is_statement else "match value")
            case "LPAR" | "LSQB":
                return self._opened(token.type, token.type)
            case "RBRACE" | "RPAR" | "RSQB":
                return self._closed(token.type)
            case "THEN":
                self._thens[-1] += 1
            case "ELSE" if self._thens[-1]:
                self._thens[-1] -= 1
                return "_ELSE_VALUE"
        return token.type

    def _opening_brace(self) -> str:
        if self._previous in _SET_AFTER:
            return self._opened("_LSET", "_LSET")
        if not self._matches and self._open and self._open[-1] in _CLOSING:
            self._close_values()  # a block cannot stand in a value: a bracket is missing
        inside = self._open[-1] if self._open else ""
        if self._matches:
            kind = self._matches.pop()
        elif self._head in _VALUE_HEADS:
            kind = "value"
        elif self._head == "FAULTS":
            kind = "faults"
        elif self._head in ("MODEL", "REFINES", "SCENARIO") and not inside:
            kind = self._head.lower()
        elif self._head in ("ROLE", "COMPONENT") and inside in ("", "members"):
            kind = "members"
        elif inside == "model" and (self._head == "EXPECT" or self._previous == "OR"):
            kind = "faults"
        else:
            kind = "code"
        if inside == "faults":
            return self._opened("_LSET", "_LSET")
        if self._previous == "_GIVES" and inside != "match code":
            return self._opened("_LSET", "_LSET")
        return self._opened(kind, "_LBRACE")

    def _opened(self, kind: str, token_type: str) -> str:
        self._open.append(kind)
        self._thens.append(0)
        self._receives = {depth for depth in self._receives if depth < len(self._open)}
        if self._previous == "RECEIVE":
            self._receives.add(len(self._open))
        return token_type

    def _close_values(self) -> None:
        """A bracket is missing: what begins a line now cannot stand in a value."""
        while self._open and self._open[-1] in _CLOSING:
            self._open.pop()
            self._thens.pop()

    def _closed(self, token_type: str) -> str:
        if token_type == "RBRACE" and self._open and self._open[-1] in ("LPAR", "LSQB"):
            self._close_values()
        kind = self._open.pop() if self._open else ""
        if len(self._thens) > 1:
            self._thens.pop()
        if token_type == "RBRACE":
            return "_RSET" if kind == "_LSET" else "_RBRACE"
        return token_type

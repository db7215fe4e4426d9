"""Looks for a name of a user that captures one in the code of a component.

The user declares all the words of that code, for example as constants. The spec must then lower like a twin
whose constants have new names. If it does not, halving the words finds those that are to blame.
"""

from __future__ import annotations

import re

from dsmc import Mistakes, load
from dsmc.frontend.compile import compile_job
from dsmc.frontend.syntax.parser import keywords

#: Ends each name in the twin.
_NEW = "_twin"
#: What may differ between twins: a name's number, the qualifier of a clock's type, and what traces show.
_DISTINCTION = re.compile(rf"{_NEW}|~_?\d+|(?<=')[\w.]*import\.|shown_at=\([^)]*\)")
#: The keyword that a user can declare, although it stands where a name could.
_CONTEXTUAL = {"network"}

TOP_LEVEL = {
    "constant": "const NAME = 0",
    "variable": "var NAME: 0..1 = 0",
    "function": "fun NAME(): bool = true",
    "function of one": "fun NAME<Any>(first_one: Any): Any = first_one",
    "function of two": "fun NAME<Any, Other>(first_one: Any, second_one: Other): Any = first_one",
    "procedure": "proc NAME(): bool { return true }",
    "enum": "enum NAME { only_of_NAME }",
    "enum member": "enum EnumOf_NAME { NAME }",
    "variant": "enum EnumOf_NAME { NAME(first_one: 0..1) }",
    "symbols": "symbols NAME[2]",
    "record": "record NAME { first_one: 0..1 }",
    "alias": "type NAME = bool",
    "message": "message NAME(first_one: 0..1)",
    "event": "event NAME",
    "history": "history NAME: register<bool>",
    "action": "action NAME { skip }",
    "property": "invariant NAME { true }",
}
MEMBERS = {
    "member variable": "var NAME: 0..1 = 0",
    "member function": "fun NAME(): bool = true",
    "member function of one": "fun NAME<Any>(first_one: Any): Any = first_one",
    "member procedure": "proc NAME(): bool { return true }",
    "member action": "action NAME { skip }",
    "label": "proc labelled_NAME() { NAME: skip }",
}


def list_words(text):
    """Return the words of some code that could be names."""
    code = re.sub(r'#.*|".*"', "", text)
    reserved = set(keywords()) - _CONTEXTUAL
    return sorted(set(re.findall(r"\b[A-Za-z]\w*", code)) - reserved)


def find_captures(path, user, declaration, names):
    """Return how each of the names changes a spec, in which the declarations replace `DECLARATIONS`.

    The spec is written to `path`. A change is the code of an error, or "meaning".
    """
    twin = _lower(path, user, declaration, [name + _NEW for name in names])
    assert not isinstance(twin, Mistakes), twin.diagnostics
    lowered = _lower(path, user, declaration, names)
    if lowered == twin:
        return {}
    if len(names) == 1:
        is_rejected = isinstance(lowered, Mistakes)
        return {names[0]: lowered.diagnostics[0].code if is_rejected else "meaning"}

    middle = len(names) // 2
    captures = find_captures(path, user, declaration, names[:middle])
    captures |= find_captures(path, user, declaration, names[middle:])
    return captures or {" ".join(names): "together"}


def _lower(path, user, declaration, names):
    """Return the lowered system as text that is the same for twins, or else the errors."""
    declarations = "\n".join(declaration.replace("NAME", name) for name in names)
    path.write_text(user.replace("DECLARATIONS", declarations), encoding="utf-8")
    try:
        (job,) = load(path)
        system = compile_job(job)
    except Mistakes as mistakes:
        return mistakes

    parts = (system.variables, system.init, system.actions, system.properties, system.observers)
    texts = [repr(parts)]
    uncalled = {function.name: function for function in system.functions}
    for text in texts:  # the list grows during the loop
        called = re.findall(r"function='([^']*)'", text)
        texts += [repr(uncalled.pop(name)) for name in called if name in uncalled]
    return _DISTINCTION.sub("", "".join(texts))

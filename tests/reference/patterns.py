"""Patterns (language.md, "Patterns"): what they bind, and which values they match."""

from itertools import product

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import RangeError
from tests.reference import datatypes, expressions, scopes
from tests.reference.dispatch import list_children
from tests.reference.values import Record, Variant, are_equal


def pair_arguments(names, values, arguments):
    """Return each argument with the value that it stands for, by its position or by its name."""
    return [
        (one.value, values[names.index(one.name.text)])
        if isinstance(one, ast.NamedArgument)
        else (one, values[position])
        for position, one in enumerate(arguments)
    ]


def pair_fields(arguments, value):
    """Return each argument of a constructor with its field of the value."""
    if isinstance(value, Variant):
        return pair_arguments(value.form.fields.names, value[1:], arguments)
    return pair_arguments(value.names if isinstance(value, Record) else (), value, arguments)


def has_form(value, name, context):
    """Is a value made by the constructor of this name? All values of a record's type are."""
    if isinstance(value, Record):
        return True
    if value.form.is_message:
        return context.scope.find(name) is value.form
    return name.rpartition(".")[2] == value[0]


def list_alternatives(pattern):
    """Return the patterns without `|` that a pattern, or a tuple of patterns, stands for, in order."""
    match pattern:
        case tuple():
            return list(product(*map(list_alternatives, pattern)))
        case ast.OrPattern(items) | ast.Alternatives(items):
            return [plain for item in items for plain in list_alternatives(item)]
        case ast.SomethingPattern(part) | ast.Something(part):
            return [type(pattern)(plain).at(pattern.span) for plain in list_alternatives(part)]
        case ast.TuplePattern(parts) | ast.TupleValue(parts):
            return [type(pattern)(plain).at(pattern.span) for plain in list_alternatives(parts)]
        case ast.NamePattern(head, parts) | ast.NamedArgument(head, parts) | ast.Call(head, parts):
            return [
                type(pattern)(head, plain).at(pattern.span) for plain in list_alternatives(parts)
            ]
    return [pattern]


# ---------------------------------------------------------------- `match` and `let`


def list_names(pattern):
    """Return the unqualified names in the pattern of an arm, or in a tuple of the patterns of a `let`."""
    match pattern:
        case ast.Ident(name):
            return [name]
        case ast.NamedArgument(_, inner) | ast.OrPattern(inner):
            return list_names(inner)
        case tuple() | ast.SomethingPattern() | ast.NamePattern() | ast.TuplePattern():
            return [name for part in list_children(pattern) for name in list_names(part)]
    return []


def unpack(names, value):
    """Return each name of a `let` with its part of the value."""
    if len(names) > 1:
        return [pair for one in zip(names, value, strict=True) for pair in unpack(one[:1], one[1])]
    (name,) = names
    return unpack(name.items, value) if isinstance(name, ast.TuplePattern) else [(name.text, value)]


def fits_arm(pattern, value, bound, context):
    """Does a value fit the pattern of an arm? Adds the names that it binds to `bound`."""

    def all_fit(arguments):
        return all(fits_arm(*pair, bound, context) for pair in pair_fields(arguments, value))

    match pattern:
        case ast.ElsePattern() | ast.Ident("_"):
            return True
        case ast.NothingPattern():
            return value is None
        case ast.SomethingPattern(content):
            return value is not None and all_fit([content])
        case ast.TuplePattern(items):
            return all_fit(items)
        case ast.NamePattern(name, fields):
            return has_form(value, name, context) and all_fit(fields)
        case ast.Ident(name):
            found = context.scope.find(name)
            if isinstance(found, scopes.Constant) and name[0].isupper():
                return are_equal(expressions.read(found, context, name), value)
            if is_plain_member(name, value, context):
                return has_form(value, name, context)
            bound[name] = value
            return True
    return are_equal(expressions.evaluate(pattern, context.bind(bound)), value)


def is_plain_member(name, value, context):
    """Is it the name of a member of the value's enum, or of a message, without fields?"""
    if not isinstance(value, Variant):
        return False
    form = context.scope.find(name) if value.form.is_message else value.form.members.get(name)
    if not isinstance(form, datatypes.Form) or context.scope.find(name) is None:
        return False
    return form.is_message == value.form.is_message and not form.fields.names


# ---------------------------------------------------------------- patterns written as expressions


def list_arguments(node, context):
    """Return the arguments of a constructor; nothing for any other expression."""
    match node:
        case ast.Something(content):
            return (content,)
        case ast.TupleValue(items):
            return items
        case ast.Call(callee, arguments):
            found = context.resolve(callee)
            return () if found is None or isinstance(found, scopes.Functions) else arguments
    return ()


def has_open_name(node, is_open, context):
    node = node.value if isinstance(node, ast.NamedArgument) else node
    if isinstance(node, ast.Name):
        return is_open(node.ident.text)
    return any(has_open_name(one, is_open, context) for one in list_arguments(node, context))


def is_equal(node, value, context):
    """Does a value equal one in a pattern? No value equals a constructor whose field is out of range."""
    node = node.value if isinstance(node, ast.Compared) else node
    try:
        return are_equal(expressions.evaluate(node, context), value)
    except RangeError:
        arguments = list_arguments(node, context)
        if not arguments:
            raise
        for one in arguments:  # any other error remains
            is_equal(one.value if isinstance(one, ast.NamedArgument) else one, None, context)
        return False


def take_apart(pairs, is_open, context):
    """Split (pattern, value) pairs at each constructor with an open name inside. None if a case differs."""
    found = []
    for node, value in pairs:
        arguments = list_arguments(node, context)
        if not arguments or not has_open_name(node, is_open, context):
            found.append((node, value))
            continue
        is_call = isinstance(node, ast.Call)
        if value is None or (is_call and not has_form(value, scopes.spell(node.function), context)):
            return None
        parts = take_apart(pair_fields(arguments, value), is_open, context)
        if parts is None:
            return None
        found += parts
    return found

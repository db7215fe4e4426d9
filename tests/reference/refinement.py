"""Safety refinement (properties.md): follow each run with all the abstract states that fit it."""

from functools import cache

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import RangeError
from tests.reference import datatypes, declarations, graph, roles, scopes
from tests.reference.dispatch import PROPERTIES, TooLarge, Unsupported, walk
from tests.reference.expressions import Context, evaluate
from tests.reference.values import Individual, Map, Some, Variant, as_node

#: The interpreter merges no copies, so the messages of an abstract spec may pile up without end.
MOST_MESSAGES = 12


def load_abstract(code):
    """Return the abstract spec, with the constants and types that the concrete one gives it."""
    abstract, scope = declarations.Spec(), code.scope
    path = declarations.find_file(code.node.path)
    for item in code.node.items:
        if isinstance(item, ast.Const):
            abstract.settings[item.name.text] = (item.value, scope)
        elif isinstance(item, ast.TypeAlias_):
            abstract.replaced[item.name.text] = scope.make_type(item.type)
    for part in walk(tuple(declarations.Spec().load(path).files)):
        if isinstance(part, ast.Const | ast.Symbols | ast.Role):
            name, own = part.name.text, scope.find(part.name.text)
            own = own.type if isinstance(own, scopes.Alias) else own
            if isinstance(part, ast.Const) and isinstance(own, scopes.Constant):
                abstract.settings.setdefault(name, (ast.Name(part.name), scope))
            elif not isinstance(part, ast.Const) and isinstance(own, datatypes.Type):
                abstract.replaced.setdefault(name, own)
    return roles.prepare(abstract.load(path).connect())


def convert(value, type, abstract):
    """Return a concrete value as one of an abstract type. Members and fields match by name."""

    def convert_fields(names, values, target):
        given = dict(zip(names, values, strict=True))
        pairs = zip(target.fields.names, target.types, strict=True)
        return target.make(convert(given[name], type, abstract) for name, type in pairs)

    match type:
        case scopes.Role() if not type.has_shape(value):
            value, source = as_node(value), abstract.replaced.get(type.name)
            return type.values[source.values.index(value) if source else value.index]
        case datatypes.Listed() if isinstance(value, Individual) and value not in abstract.nodes:
            for role in abstract.roles:
                if abstract.replaced.get(role.name) is value.group:
                    return role.values[value.index]
            raise RangeError("the abstract spec has no such node")
        case datatypes.Enum() if value[0] in type.forms:
            return convert_fields(value.form.fields.names, value[1:], type.forms[value[0]])
        case datatypes.Listed() if isinstance(value, Variant):
            for form in abstract.messages:
                if form.tag == value[0]:
                    return convert_fields(value.form.fields.names, value[1:], form)
            raise RangeError("the abstract spec has no such message")
        case datatypes.RecordType():
            return convert_fields(value.names, value, type)
        case datatypes.Product():
            value = tuple(convert(v, t, abstract) for v, t in zip(value, type.types, strict=True))
        case datatypes.Option() if value is not None:
            value = Some([convert(value[0], type.element, abstract)])
        case datatypes.Collection():
            converted = type.fit([convert(element, type.element, abstract) for element in value])
            if len(converted) < len(value):
                raise RangeError("two elements of a set have become one")
            return converted
        case datatypes.MapType():
            value = list(convert_entries(value, type, abstract))
    return type.fit(value)


def convert_entries(entries, type, abstract):
    """Yield the entries of a map. A total one may have a default under a key that the abstract one lacks."""
    for key, entry in entries:
        converted = convert(entry, type.value, abstract)
        try:
            yield convert(key, type.key, abstract), converted
        except RangeError:
            is_partial = isinstance(type, datatypes.PartialMapType)
            if is_partial or converted != type.value.make_default(Context(abstract.scope, None)):
                raise


def make_mapping(code, abstract):
    """Return the mapped slots of the abstract state, and a function that gives their values."""
    lines = {
        spell(item.variable): item.value for item in code.node.items if isinstance(item, ast.Mapped)
    }
    hidden = {
        spell(n) for item in code.node.items if isinstance(item, ast.Hide) for n in item.variables
    }
    borrowed = {
        name: entity
        for name, entity in abstract.scope.names.items()
        if code.scope.find(name) is None and isinstance(entity, datatypes.Type | scopes.Alias)
    }
    scope, sources = scopes.Scope(code.scope.spec, code.scope, names=borrowed), []
    for variable in (*abstract.variables, *(v for role in abstract.roles for v in role.variables)):
        name = f"{variable.role.name}.{variable.name}" if variable.role else variable.name
        if name not in hidden:
            sources.append((variable, lines.get(name)))

    def compute(variable, line, state):
        role, context = variable.role, Context(scope, state)
        if role is None:
            value = evaluate(line or ast.Name(ast.Ident(variable.name)), context)
            return [convert(value, variable.type, abstract)]
        if line:
            value = evaluate(line, context)
        else:
            own = abstract.replaced.get(role.name)
            twin = next((v for v in getattr(own, "variables", ()) if v.name == variable.name), None)
            if twin is None:
                raise Unsupported(f"nothing is mapped to {role.name}.{variable.name}")
            value = Map((node, state.values[slot]) for node, slot in twin.slots.items())
        return [one for _, one in convert(value, datatypes.MapType(role, variable.type), abstract)]

    slots = [slot for variable, _ in sources for slot in variable.slots.values()]
    return slots, lambda state: tuple(v for source in sources for v in compute(*source, state))


def spell(dotted):
    return ".".join(part.text for part in dotted.items)


@PROPERTIES(ast.Refines)
def check_refinement(concrete, code):
    abstract = load_abstract(code)
    slots, map_state = make_mapping(code, abstract)

    def project(state):
        return tuple(state.values[slot] for slot in slots)

    @cache
    def list_successors(state):
        if list_successors.cache_info().currsize > concrete.max_states:
            raise TooLarge("the abstract spec has too many states")
        if len(state.network) > MOST_MESSAGES:
            raise TooLarge("the abstract spec has too many messages in flight")
        return {step.state for step in roles.list_steps(abstract, state) if step.state}

    def select(states, image):
        """Return those with this image, and all that they reach by changing hidden variables."""
        found = [state for state in states if project(state) == image]
        seen = set(found)
        for state in found:
            if graph.is_inside(abstract, state):
                more = {one for one in list_successors(state) if project(one) == image} - seen
                seen |= more
                found += more
        return frozenset(found)

    @cache
    def follow(states, image):
        return select(set().union(*map(list_successors, states)), image)

    try:
        images = [map_state(state) for state in concrete.states]
    except RangeError:
        return "violated"
    starts = {run.state for run in roles.list_initial_runs(abstract) if not run.has_failed}
    pending = [(number, select(starts, images[number])) for number in concrete.initial]
    seen = set(pending)
    for number, states in pending:
        if not states:
            return "violated"
        for target in {target for _, target in concrete.steps[number]} - {None}:
            is_same = images[target] == images[number]
            pair = (target, states if is_same else follow(states, images[target]))
            if pair not in seen:
                seen.add(pair)
                pending.append(pair)
    return "holds"

"""Specs with long chains of definitions, in which each one uses the one before."""

COUNTER = "var n: 0..2 = 0\naction up when n < 2 { n += 1 }\ninvariant ok { n <= 2 }\n"


def chain(first: str, step: str, last: str, depth: int) -> str:
    """In `step` and `last`, `@` is the number of a definition and `%` that of the one before."""
    lines = [step.replace("@", str(i)).replace("%", str(i - 1)) for i in range(1, depth + 1)]
    return "\n".join([COUNTER, first, *lines, last.replace("@", str(depth))])


CHAINS = {
    "components": (
        "component C0 { var x: bool = false }",
        "component C@ { use a: C%; use b: C% }",
        "role R { use c: C@ }",
    ),
    "procedures": ("proc p0() { n := 1 }", "proc p@() { p%(); p%() }", "action a { p@() }"),
    "functions": ("fun f0(): bool = true", "fun f@(): bool = f%() == f%()", "const K = f@()"),
    "generic functions": (
        "fun f0<T>(a: T): bool = a == a",
        "fun f@<T>(a: T): bool = f%((a, a))",
        "invariant p { f@(n) }",
    ),
    "aliases": ("type T0 = bool", "type T@ = (T%, T%)", "var v: T@"),
    "generic aliases": ("type T0<X> = (X, X)", "type T@<X> = T%<T%<X>>", "var v: T@<bool>"),
    "messages": ("record T0 { a: bool }", "record T@ { a: T%, b: T% }", "message M(a: T@)"),
}

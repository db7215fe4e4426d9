"""Lets a disk write back the elements of a buffered set or bag one by one.

Example: after `files += data; files += manifest`, a crash may leave only the manifest. So a `set<File>`
tears like the `map<File, bool>` that says the same, and a bag like a map from its elements to their counts.
"""

from __future__ import annotations

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, conj
from dsmc.ir.fresh import Fresh
from dsmc.ir.ops import Op
from dsmc.ir.signatures import UNBOUNDED

_COUNT = t.Int(0, UNBOUNDED)


def has_elements(of: t.Type) -> bool:
    """Return whether a type is a bag, or a set in either of its representations."""
    return isinstance(of, t.Set | t.Bag) or t.is_sparse(of)


class ElementPages:
    """Builds the code that moves some elements of a `written` collection to its copy on the `disk`."""

    def __init__(self, disk: s.Place, written: x.Expr, fresh: Fresh) -> None:
        self._disk = disk
        self._written = written
        self._fresh = fresh
        (element_type,) = t.parts(_unwrap(written).type)
        self._element = self._make_local("element", element_type)

    def write_back_any(self, after: x.Expr | None) -> s.Block:
        """Choose for each unsynced element whether the disk takes it.

        `after` is the value that has replaced the written one, if any. The choice can wait for an element
        that it leaves alone, unless that element may have to make room for another.
        """
        is_due = self._differs(self._disk.value)
        if after is not None and self._capacity is None:
            is_due = conj(is_due, self._differs(after))

        if isinstance(self._disk.type, t.Set) and not t.is_sparse(t.set_of(self._disk.type)):
            return self._write_back_subset(is_due)

        # The disk changes in the loop, so the elements are listed first.
        candidates = self._make_local("unsynced", self._list_candidates().type)
        listed = s.Let(candidates.name, self._list_candidates())
        choice = s.Choose(((), self._write_element()))
        element = self._element
        if self._capacity is None:
            loop = s.For(element.name, element.type, candidates, (s.If(is_due, (choice,)),))
            return (listed, loop)

        # Removals come first, so that the additions can use their room.
        shrinks = apply(Op.LT, self._count(self._written), self._count(self._disk.value))
        grows = apply(Op.GT, self._count(self._written), self._count(self._disk.value))
        removals = s.For(element.name, element.type, candidates, (s.If(shrinks, (choice,)),))
        additions = s.For(element.name, element.type, candidates, (s.If(grows, (choice,)),))
        return (listed, removals, additions)

    def _write_back_subset(self, is_due: x.Expr) -> s.Block:
        """Choose the elements of a small set at once. A loop over nodes would cost them their symmetry."""
        disk = self._disk
        element = self._element
        binder = x.Binder(element.name, element.type, x.whole(element.type), is_due)
        due = x.Fold(x.Quantifier.SET, (binder,), element, disk.type)
        chosen = self._make_local("taken", disk.type)
        pick = s.Pick(chosen.name, chosen.type, x.Apply(Op.SUBSETS, (due,), t.Set(disk.type)))

        untouched = x.Apply(Op.MINUS, (disk.value, chosen), disk.type)
        added = x.Apply(Op.INTERSECT, (self._written, chosen), disk.type)
        return (pick, s.Assign(disk, x.Apply(Op.UNION, (untouched, added), disk.type)))

    def write_back_one(self) -> s.Block:
        """Choose at most one unsynced element that the disk takes."""
        element = self._element
        is_unsynced = self._differs(self._disk.value)
        pick = s.Pick(element.name, element.type, self._list_candidates(), is_unsynced)
        return (s.Choose(((), (pick, *self._write_element()))),)

    @property
    def _capacity(self) -> int | None:
        """The most elements that fit on the disk, if a mixture of two values can exceed that."""
        return self._disk.type.bound if isinstance(self._disk.type, t.Bag) else None

    def _make_local(self, name: str, of: t.Type) -> x.Local:
        return x.Local(f"{name}{self._fresh.suffix()}", of)

    def _list_candidates(self) -> x.Expr:
        """Return the elements that are on the disk or in the written value, each once."""
        both = (_unwrap(self._disk.value), _unwrap(self._written))
        if isinstance(self._disk.type, t.Set):
            return x.Apply(Op.UNION, both, self._disk.type)
        unbounded = t.Bag(self._element.type)
        merged = self._merge(*(x.Convert(bag, unbounded) for bag in both))
        return x.Apply(Op.BAG_DISTINCT, (merged,), merged.type)

    def _differs(self, other: x.Expr) -> x.Expr:
        """Return the condition that a value and the written one differ in the element."""
        return x.negation(x.equal(self._count(self._written), self._count(other)))

    def _count(self, collection: x.Expr) -> x.Expr:
        """Return how often the element occurs. For a set, this is a truth value."""
        contents = _unwrap(collection)
        if isinstance(collection.type, t.Set):
            return apply(Op.IN, self._element, contents)
        if t.is_sparse(collection.type):
            return x.Apply(Op.BAG_HAS, (self._element, contents), t.BOOL)
        return x.Apply(Op.BAG_LEN, (self._select(contents, is_same=True),), _COUNT)

    def _write_element(self) -> s.Block:
        """Return the code that gives the disk as many copies of the element as the written value has."""
        disk = self._disk
        if isinstance(disk.type, t.Set):
            single = x.Make(disk.type, (self._element,))
            added = s.Assign(disk, x.Apply(Op.UNION, (disk.value, single), disk.type))
            removed = s.Assign(disk, x.Apply(Op.MINUS, (disk.value, single), disk.type))
            return (s.If(self._count(self._written), (added,), (removed,)),)

        others = self._select(_unwrap(disk.value), is_same=False)
        copies = self._select(_unwrap(self._written), is_same=True)
        merged = self._merge(others, copies)
        if t.is_sparse(disk.type):
            return (s.Assign(disk, x.Make(disk.type, (merged,))),)
        if self._capacity is None:
            return (s.Assign(disk, merged),)
        fits = apply(Op.LE, x.Apply(Op.BAG_LEN, (merged,), _COUNT), x.number(self._capacity))
        return (s.Require(fits), s.Assign(disk, x.Convert(merged, disk.type)))

    def _select(self, bag: x.Expr, *, is_same: bool) -> x.Expr:
        """Return the copies of the element in a bag, or else all the other elements."""
        member = self._make_local("member", self._element.type)
        is_copy = x.equal(member, self._element)
        binder = x.Binder(
            member.name, member.type, bag, is_copy if is_same else x.negation(is_copy)
        )
        return x.Fold(x.Quantifier.BAG, (binder,), member, t.Bag(member.type))

    def _merge(self, *bags: x.Expr) -> x.Expr:
        member = self._make_local("member", self._element.type)
        return x.merge_bags(bags, member, f"operand{self._fresh.suffix()}")


def _unwrap(collection: x.Expr) -> x.Expr:
    """Return the bag that represents a sparse set, and any other collection as it is."""
    if not t.is_sparse(collection.type):
        return collection
    (bag_type,) = t.parts(collection.type)
    return x.Field(collection, 0, 0, bag_type)

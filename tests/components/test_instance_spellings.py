"""What an instance does depends neither on how its arguments and members are spelled, nor on their order."""

import pytest

from dsmc import SpecError, load
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import compile_job
from tests.support.common import words

pytestmark = pytest.mark.verdicts

#: In each spec, `few` is violated only if the role `R` gets the instance `b`.
HOSTS = {
    "alias of an instance": """component A<T> { type Peer = T
      var z: bool = false }
    component B<T> { shared var hits: set<Node> = {}
      action go { hits += self } }
    type P = R
    use a: A<R>
    use b: B<a.Peer>
    role R { var y: bool = false
      action flip { y := true } }
    role S { action look when b.hits != {} { skip } }
    invariant few { b.hits.len < 2 }""",
    "type parameter": """component A<T> { var z: bool = false }
    component B<T> { shared var hits: set<Node> = {}
      action go { hits += self } }
    use a: A<R>
    type Q = a.T
    use b: B<Q>
    role R { var y: bool = false
      action flip { y := true } }
    role S { action look when b.hits != {} { skip } }
    invariant few { b.hits.len < 2 }""",
    "generic alias": """component A<T> { type Peer = T
      var z: bool = false }
    component B<T> { shared var hits: set<Node> = {}
      action go { hits += self } }
    type Same<T> = T
    use a: A<R>
    use b: B<Same<Same<R>>>
    role R { var y: bool = false
      action flip { y := true } }
    role S { action look when b.hits != {} { skip } }
    invariant few { b.hits.len < 2 }""",
    "generic type": """component B { type Box<T> = T
      type Flag = bool
      shared var hits: set<Node> = {}
      action go { hits += self } }
    use b: B
    role R { var y: b.Box<bool> = false
      action flip { y := true } }
    role S { action look when b.hits != {} { skip } }
    invariant few { b.hits.len < 2 }""",
    "case": """component B { enum Col { red, blue }
      shared var hits: set<Node> = {}
      action go { hits += self } }
    use b: B
    type K = b.Col
    const c2 = 1
    role R { var y: K
      var n: 0..1 = 0
      action flip { n := match y { b.red => 0, else => 1 } } }
    role S { action look when b.hits != {} { skip } }
    invariant few { b.hits.len < 2 }""",
}
#: Valid specs, each of which violates a property.
ACCEPTED = {
    "parameter of a later instance": """component A<T> { var z: bool = false }
    component B<T> { var w: bool = false
     shared var hit: bool = false
     role T { action go { hit := true } } }
    role R { use b: B<a.T>; use a: A<R> }
    invariant i { not b.hit }""",
    "property of two blocks": """component C<A, B> { role A { var x: bool = false
      invariant ok { forall p in A: not p.x } }
     role B { var x: bool = false
      action go { x := true }
      invariant ok { forall p in B: not p.x } } }
    role R { use c: C<R, S> }
    role S { use c: C<R, S> }""",
    "action named like an instance": """component C { var x: 0..1 = 0
      process { x := 1 } }
    role R { use c: C
      var y: bool = false
      action c { y := true } }
    invariant i { R.c.x == 0 }""",
    "procedure through self": """message M
    component C { proc p() { send M to T } }
    role R { use c: C
      on start { self.c.p() } }
    role S { on start { send M to T } }
    role T { var n: 0..2 = 0
      on M from q { n += 1 } }
    invariant i { T.n < 2 }""",
}
REFUSED = {
    "the joint `x` has another type": """component C<T> { joint x
     shared var x: T
     action go(v in T) { x := v } }
    use a: C<0..2>
    use b: C<0..1> with a
    role R { action t when a.x == 2 { skip } }
    invariant i { b.x < 2 }""",
    "cannot set `inner.N`": """component Inner { const N = 1
      var n: 0..3 = 0
      action inc when n < N { n += 1 } }
    component Outer { const M = 1
      use inner: Inner { const N = M } }
    role R { use c: Outer { const inner.N = 2 } }
    invariant small { R.c.inner.n < 2 }""",
    "`f` is no constant or shared variable": """component C { const N = 1
     const M = 1
     joint f
     shared fun f(): 0..3 = M
     var n: 0..3 = 0
     action go { n := f() } }
    use a: C
    use b: C with a { const M = 2 }
    role R { action t when a.n == 3 { skip } }
    invariant i { R.b.n < 2 }""",
}


@pytest.mark.parametrize("spelling", HOSTS)
def test_a_role_gets_an_instance_by_any_spelling(spec, checked, spelling):
    assert words(checked(HOSTS[spelling]))["few"] == "violated"
    (job,) = load(spec(HOSTS[spelling]))
    assert "missing-host" in [found.name for found in list_corrections(job, compile_job(job))]


@pytest.mark.parametrize("name", ACCEPTED)
def test_a_valid_spelling_is_accepted(checked, name):
    assert "violated" in words(checked(ACCEPTED[name])).values()


@pytest.mark.parametrize("message", REFUSED)
def test_a_setting_that_would_be_ignored_is_refused(checked, message):
    with pytest.raises(SpecError, match=message):
        checked(REFUSED[message])

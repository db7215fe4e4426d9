"""How the nodes of a cluster are divided among workers."""

from collections import Counter

import pytest

from dsmc.base.shares import Capacity, Share, divide_nodes

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("memory", "counts", "size"),
    [
        ((64, 64, 60), [1, 1, 1], 60),
        ((64, 16), [4, 1], 16),
        ((64, 32, 32), [2, 1, 1], 32),
        ((64, 1), [2, 0], 32),
    ],
)
def test_nodes_get_workers_in_proportion_to_their_memory(memory, counts, size):
    nodes = {str(n): Capacity(8, amount) for n, amount in enumerate(memory)}
    shares = divide_nodes(nodes)
    placed = Counter(share.node for share in shares)
    assert [placed[node] for node in nodes] == counts
    assert {share.memory for share in shares} == {size}


@pytest.mark.parametrize("workers", range(12))
def test_no_node_is_overbooked(workers):
    nodes = {"a": Capacity(1, 7000), "b": Capacity(3, 2000), "c": Capacity(16, 5000)}
    shares = divide_nodes(nodes, workers)
    assert workers in (0, len(shares))
    assert all(0 < share.cpus < 1 or share.cpus == int(share.cpus) > 0 for share in shares)
    for node, free in nodes.items():
        assert sum(share.cpus for share in shares if share.node == node) <= free.cpus + 1e-9
        assert sum(share.memory for share in shares if share.node == node) <= free.memory


def test_limits_leave_the_rest_to_other_jobs():
    nodes = {"a": Capacity(8, 64), "b": Capacity(8, 16)}
    assert divide_nodes(nodes, 2, 3, 10) == [Share("a", 3, 10), Share("b", 3, 10)]

"""Caches the proofs that no state is stuck, whose graph can cost more than the rest of a check.

The key has the program without its positions, so an entry survives an edit to a comment. A counterexample
is searched for again.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeAlias

from dsmc.checker.cache.key import LINE_NUMBER, key_of
from dsmc.checker.cache.store import miss_on_error
from dsmc.checker.nested import CheckContext
from dsmc.checker.strategies.caching import is_final
from dsmc.checker.strategies.stuck.driver import Proof, StuckAnswer
from dsmc.checker.strategies.stuck.methods import StuckQuestion

_Answers: TypeAlias = dict[str, StuckAnswer]


def recall_or_search(
    check: CheckContext, question: StuckQuestion, search: Callable[[], _Answers]
) -> _Answers:
    """Return the answers from the check's cache, or else those of a search."""
    options = check.options
    if check.cache is None or options.store != "exact":
        return search()
    settings = (options.engine, options.reductions, options.fair, options.limits.states)
    asked = (question.program, question.names, question.passengers, question.reports_loops)
    key = key_of("stuck states", asked, settings)
    if entry := check.cache.answers.get(key):
        with miss_on_error():
            names = (*question.names, *(name for name in question.passengers if name in entry))
            return {
                name: StuckAnswer(
                    proof=Proof(*entry[name]["proof"]), is_endless=entry[name]["endless"]
                )
                for name in names
            }

    answers = search()
    proved = {name: answer for name, answer in answers.items() if answer.always_settles}
    if proved.keys() >= set(question.names) and is_final(check.runner):
        entry = {
            name: {"proof": answer.proof, "endless": answer.is_endless}
            for name, answer in proved.items()
        }
        if not LINE_NUMBER.search(str(entry)):  # that line may move
            check.cache.answers.put(key, entry)
    return answers

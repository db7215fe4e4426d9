"""The machine code of one search or simulation: the generated model and the shared runtime."""

from __future__ import annotations

from dsmc.backends.c.toolchain import build, tinycc
from dsmc.backends.c.toolchain.tier import Tier
from dsmc.engine.outcome import Engine
from dsmc.search.native.stack import Stack

#: After these seconds the system compiler starts on the runtime, whose code all searches share.
_RUNTIME_DELAY = 0.1
#: The same for the model, per character of its code: about half of the time that compiling it takes.
_MODEL_DELAY = 5e-6


class NativeCode:
    """Compiles a model and a runtime with TinyCC at once, and with the system compiler on request.

    The runtime defaults to that of the search. `compiler` forces `tcc` or `cc`. Raises `CompileError`.
    """

    def __init__(self, model: str, compiler: str = "", runtime: str | None = None) -> None:
        self.model = Tier(model, build.MODEL_FLAGS, shared=False, compiler=compiler)
        self.runtime = Tier(
            runtime or build.search_text(), build.SEARCH_FLAGS, shared=True, compiler=compiler
        )
        self.stack, self._model_delay = Stack(model), _MODEL_DELAY * len(model)
        try:
            self.model.begin()
            self.runtime.begin()
            self.model.wait()
            self.runtime.wait()
        except BaseException:
            self.close()
            raise

    def optimise(self) -> None:
        """Start the system compiler on both parts, in the background."""
        self.runtime.order()
        self.model.order()

    def optimise_if_due(self, seconds: float) -> None:
        """Start the system compiler on each part once a search has run long enough for that to pay."""
        if seconds > _RUNTIME_DELAY:
            self.runtime.order()
        if seconds > self._model_delay:
            self.model.order()

    @property
    def compiler(self) -> str:
        """`cc` once the system compiler's code is in use for both parts, and `tcc` until then."""
        return "cc" if self.model.name == self.runtime.name == "cc" else "tcc"

    def describe_engine(self, threads: int) -> Engine:
        """Return the compiler and the number of threads in use."""
        refused = self.runtime.refused or self.model.refused
        skipped = self.runtime.skipped or self.model.skipped
        note = f"slower than it could be: {refused}" if refused else ""
        if skipped:
            note = f"only the system compiler was used: {skipped}"
        has_threads = self.runtime.name == "cc" or tinycc.HAS_THREADS
        return Engine("c", self.compiler, threads if has_threads else 1, note)

    def close(self) -> None:
        """Cancel a compilation of the model that is still running."""
        self.model.close()
        self.runtime.close()

"""The machine code of one search or simulation.

It has two parts: the *model*, which is generated from a system, and the *runtime*, which all models
share. Each begins as TinyCC's slow code, and may be replaced by the system compiler's. See "Tiered
compilation" in docs/design/search.md. The delays in this module affect only speed.
"""

from __future__ import annotations

import re

from dsmc.backends.c.toolchain import build, tinycc
from dsmc.backends.c.toolchain.tier import Tier
from dsmc.engine.outcome import Engine
from dsmc.search.native.stack import Stack

#: After these seconds the system compiler starts on the runtime, whose code all searches share.
_RUNTIME_DELAY = 0.1
#: The same for the model, per character of its code: about half of the time that compiling it takes.
_MODEL_DELAY = 5e-6
_COMMENT = re.compile(r"/\*.*?\*/", re.DOTALL)


class NativeCode:
    """Compiles a model and a runtime with TinyCC at once, and with the system compiler on request.

    The runtime defaults to that of the search. `compiler` forces `tcc` or `cc`. Raises `CompileError`.
    """

    def __init__(self, model: str, compiler: str = "", runtime: str | None = None) -> None:
        self.model = Tier(model, build.MODEL_FLAGS, shared=False, compiler=compiler)
        runtime_source = runtime or build.search_text()
        self.runtime = Tier(runtime_source, build.SEARCH_FLAGS, shared=True, compiler=compiler)
        self.stack = Stack(model)
        self._model_delay = _MODEL_DELAY * len(_COMMENT.sub("", model))

        try:
            # Begin both before waiting, so that the system compiler can build them in parallel.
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
        """Describe for the report which compiler is in use, and how many of the requested threads."""
        tinycc_failure = self.runtime.skipped or self.model.skipped
        system_compiler_failure = self.runtime.refused or self.model.refused
        if tinycc_failure:
            note = f"only the system compiler was used: {tinycc_failure}"
        elif system_compiler_failure:
            note = f"slower than it could be: {system_compiler_failure}"
        else:
            note = ""

        supports_threads = self.runtime.name == "cc" or tinycc.HAS_THREADS
        used_threads = threads if supports_threads else 1
        return Engine(
            name="c",
            compiler=self.compiler,
            threads=used_threads,
            note=note,
            is_mixed=self.model.name != self.runtime.name,
        )

    def close(self) -> None:
        """Cancel a compilation of the model that is still running."""
        self.model.close()
        self.runtime.close()

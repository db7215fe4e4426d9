"""Plants a fault in the C code of the symbolic search."""

from dsmc.backends.c.headers import read_file
from dsmc.backends.c.toolchain import build


def plant(monkeypatch, file, old, new):
    text = read_file(file)
    assert text.count(old) == 1
    if file.endswith(".c"):
        runtime = build.search_text().replace(old, new)
        monkeypatch.setattr(build, "search_text", lambda: runtime)
    else:
        edited = {file: text.replace(old, new)}
        reader = "dsmc.backends.c.headers.read_file"
        monkeypatch.setattr(reader, lambda name: edited.get(name) or read_file(name))

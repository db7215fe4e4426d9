"""Role-level protocols at realistic sizes: `python -m bench ladder`.

The files in `specs/` and `designs/` are fixed inputs. Do not tune or reformat them.
"""

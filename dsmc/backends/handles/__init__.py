"""Compiles a system with wide integers to C, where each of them is a handle for a term.

A *term* is an expression over unknowns, such as `amount + 5`. A *handle* is a small number that names a term,
so ordinary generated C can store and copy it. A value is *held* if its wide integers are handles, and
otherwise *plain*. A *fork* splits a path through a step into one for each outcome of a test on terms.
"""

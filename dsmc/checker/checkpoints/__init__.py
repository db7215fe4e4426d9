"""Saves the work of a check, and decides which saved work a resumed check may use.

`checkpointing` opens the folder, and `journal` keeps the outcomes of finished searches. `inputs` and
`request_keys` identify saved work. `inherited` handles the work of another version, and `corrections` lists
the corrected results that invalidate it. `released/checkpoints/` reads the earlier formats.
"""

"""The forms of the sentences that explain a run, each with its checker. They are part of the law `causes`.

A checker reads the printed text, and compares it with the reference interpreter or with the steps of the
reference engine. It uses nothing of `dsmc.traces.wording` or `dsmc.traces.explanation`.
"""

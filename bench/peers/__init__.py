"""Compare dsmc with other model checkers on the same state spaces: `python -m bench peers`.

The dsmc specs are here and in `specs/`; the other models are in `promela/`, `murphi/` and `tla/`.
One action is one Promela `d_step` and one Murphi rule, so all tools store the same states.
"""

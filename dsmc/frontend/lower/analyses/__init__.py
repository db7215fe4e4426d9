"""Questions about a program that passes and warnings ask. Nothing here is a lowering pass."""

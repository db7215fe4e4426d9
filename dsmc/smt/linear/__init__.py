"""Integer arithmetic for the symbolic engine: constraints, their projection, and Z3's answers."""

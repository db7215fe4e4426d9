"""Records what each step of a replayed run does."""

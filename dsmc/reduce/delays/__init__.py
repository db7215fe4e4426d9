"""The delay step, which takes many ticks at once."""
